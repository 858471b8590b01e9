# Made from the table of troubles, server/health/trouble_table.cc, by health_test with KVD_REWRITE=1.
groups:
  - name: kvd
    rules:
      - alert: GroupLost
        expr: max by (job, group) (kvd_trouble{trouble="group-lost"}) > 0
        for: 0s
        labels:
          severity: critical
        annotations:
          summary: "Group {{ $labels.group }}: The keys of the group can't be read or written: the stores of most of its replicas were removed for good."
          command: "kvctl recover --plan"
          runbook: "runbook.md#grouplost"
      - alert: GroupWithoutMajority
        expr: max by (job, group) (kvd_trouble{trouble="group-without-majority"}) > 0
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "Group {{ $labels.group }}: The keys of the group can't be read or written until a majority of its stores runs. Start these stores again; recover the group only if they are gone for good."
          command: "kvctl recover --plan"
          runbook: "runbook.md#groupwithoutmajority"
      - alert: GroupWithoutLeader
        expr: max by (job, group) (kvd_trouble{trouble="group-without-leader"}) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Group {{ $labels.group }}: The keys of the group can't be read or written until its replicas elect a leader."
          command: "kvctl group show {{ $labels.group }}"
          runbook: "runbook.md#groupwithoutleader"
      - alert: DiskCritical
        expr: max by (job, store) (kvd_trouble{trouble="disk-critical"}) > 0
        for: 0s
        labels:
          severity: critical
        annotations:
          summary: "Store {{ $labels.store }}: The store takes nothing in: its replicas fall behind. Delete other files on its disk, or keys, or add a store."
          command: "kvctl store list"
          runbook: "runbook.md#diskcritical"
      - alert: ControllerWithoutLeader
        expr: sum by (job) (kvd_controller_leads) < 1
        for: 30s
        labels:
          severity: warning
        annotations:
          summary: "Data is served, but no shard or replica is moved or repaired, and no store can join."
          command: "kvctl recover --plan"
          runbook: "runbook.md#controllerwithoutleader"
      - alert: StoreDown
        expr: max by (job, store) (kvd_trouble{trouble="store-down"}) > 0
        for: 30s
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: Each group with a replica on the store can stand one failure less. Start the store again; if it is gone for good, remove it, and its replicas are made anew elsewhere at once."
          command: "kvctl store show {{ $labels.store }}"
          runbook: "runbook.md#storedown"
      - alert: StoreUnreachable
        expr: max by (job, store) (kvd_trouble{trouble="store-unreachable"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: It is down, or cut off from the store that was asked: what it sees by itself is missing in this list."
          command: "kvctl status"
          runbook: "runbook.md#storeunreachable"
      - alert: StateDamaged
        expr: max by (job, store) (kvd_trouble{trouble="state-damaged"}) > 0
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store found data on its disk that is not what was written. It fetches the data anew from other replicas by itself, where one of them is whole. Consider a new disk."
          command: "kvctl verify"
          runbook: "runbook.md#statedamaged"
      - alert: StateRebuilding
        expr: max by (job, group, store) (kvd_trouble{trouble="state-rebuilding"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Replica of group {{ $labels.group }} on store {{ $labels.store }}: The replica has no data yet, and is no copy until another replica has sent all of it."
          command: "kvctl group show {{ $labels.group }}"
          runbook: "runbook.md#staterebuilding"
      - alert: ReplicasMissing
        expr: max by (job, group) (kvd_trouble{trouble="replicas-missing"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Group {{ $labels.group }}: The group has fewer replicas than the settings ask for: one more failure can stop it or lose data. The controller adds replicas by itself."
          command: "kvctl op list"
          runbook: "runbook.md#replicasmissing"
      - alert: NoRoomToRepair
        expr: max by (job, store) (kvd_trouble{trouble="no-room-to-repair"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: Replicas of the store should go elsewhere, and no other store can take them: start one more store, or make room on the disks of those that are there."
          command: "kvctl store list"
          runbook: "runbook.md#noroomtorepair"
      - alert: ReplicaLags
        expr: max by (job, group, store) (kvd_trouble{trouble="replica-lags"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Replica of group {{ $labels.group }} on store {{ $labels.store }}: The replica lacks the newest writes: it is no copy of them, and can't take over at once."
          command: "kvctl group show {{ $labels.group }}"
          runbook: "runbook.md#replicalags"
      - alert: SnapshotStuck
        expr: max by (job, group, store) (kvd_trouble{trouble="snapshot-stuck"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Replica of group {{ $labels.group }} on store {{ $labels.store }}: The replica is so far behind that it needs all data anew, and has not got it yet: it is no copy until then. Look for a full disk or a slow network."
          command: "kvctl group show {{ $labels.group }}"
          runbook: "runbook.md#snapshotstuck"
      - alert: ReplicaSetAside
        expr: max by (job, group, store) (kvd_trouble{trouble="replica-set-aside"}) > 0
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: "Replica of group {{ $labels.group }} on store {{ $labels.store }}: The controller does not know this replica, though its group never removed it. It serves nobody, and is erased later. If the group misses data, stop the store and keep its directory."
          command: "kvctl recover --plan"
          runbook: "runbook.md#replicasetaside"
      - alert: DrainStuck
        expr: max by (job, store) (kvd_trouble{trouble="drain-stuck"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store is to be emptied, and no other store can take what it has: start one more store, or let it keep its replicas."
          command: "kvctl store undrain {{ $labels.store }}"
          runbook: "runbook.md#drainstuck"
      - alert: DiskLow
        expr: max by (job, store) (kvd_trouble{trouble="disk-low"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store refuses to add data; reads and deletes go on. Delete other files on its disk, or keys, or add a store."
          command: "kvctl store list"
          runbook: "runbook.md#disklow"
      - alert: SlowStore
        expr: max by (job, store) (kvd_trouble{trouble="slow-store"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: Writes wait for the store where it is needed for a majority. If its disk or network stays slow, move its replicas elsewhere."
          command: "kvctl store drain {{ $labels.store }}"
          runbook: "runbook.md#slowstore"
      - alert: ClocksDiffer
        expr: max by (job, store) (kvd_trouble{trouble="clocks-differ"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: Reads as of a time and times that the store prints are wrong by as much. Have a time service set its clock."
          command: "timedatectl"
          runbook: "runbook.md#clocksdiffer"
      - alert: OperationStuck
        expr: max by (job, group) (kvd_trouble{trouble="operation-stuck"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Group {{ $labels.group }}: A change of shards or replicas does not get on; others on the same ones wait for it."
          command: "kvctl health"
          runbook: "runbook.md#operationstuck"
      - alert: StoreNotScraped
        expr: up{job="kvd"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus gets no metrics of {{ $labels.instance }}. If it gets none of any store, no other alert can fire."
          command: "kvctl status"
          runbook: "runbook.md#storenotscraped"
      - alert: UpgradeUnfinished
        expr: max by (job) (kvd_trouble{trouble="upgrade-unfinished"}) > 0
        for: 1d
        labels:
          severity: notice
        annotations:
          summary: "What is new in the newest program is used only once all stores run it."
          command: "kvctl status"
          runbook: "runbook.md#upgradeunfinished"
      - alert: CertificateExpires
        expr: max by (job, store) (kvd_trouble{trouble="certificate-expires"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: Once the store's certificate or its CA's has expired, nobody can connect to it. Put new files into its --tls-dir; it loads them while it runs."
          command: "kvctl cert issue --help"
          runbook: "runbook.md#certificateexpires"
      - alert: CertificateUnusable
        expr: max by (job, store) (kvd_trouble{trouble="certificate-unusable"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store can't use the files in its --tls-dir. It goes on with those that it loaded before, but would not start again. Replace them."
          command: "kvctl cert issue --help"
          runbook: "runbook.md#certificateunusable"
      - alert: RightsUnknown
        expr: max by (job, store) (kvd_trouble{trouble="rights-unknown"}) > 0
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "Store {{ $labels.store }}: The store refuses all users until it reaches the controller. Mend its network, or start the controller's stores; kvctl works with a store's --tls-dir meanwhile."
          command: "kvctl status"
          runbook: "runbook.md#rightsunknown"
      - alert: AuditIncomplete
        expr: max by (job, store) (kvd_trouble{trouble="audit-incomplete"}) > 0
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store serves requests that are missing in its audit log. Make room for --audit-log, or put it on a faster disk."
          command: "df -h"
          runbook: "runbook.md#auditincomplete"
      - alert: WithoutTls
        expr: max by (job, store) (kvd_trouble{trouble="without-tls"}) > 0
        for: 1h
        labels:
          severity: notice
        annotations:
          summary: "Store {{ $labels.store }}: Anybody who reaches the store's port can read and delete all data. Turn TLS on, or start it with --insecure."
          command: "kvctl cert --help"
          runbook: "runbook.md#withouttls"
      - alert: CertificateMismatch
        expr: max by (job, store) (kvd_trouble{trouble="certificate-mismatch"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store and its peers do not trust each other's CA. Open connections still work, but new ones fail, also those of clients. Put a certificate of the cluster's CA into its --tls-dir, or append the new CA to every ca.crt."
          command: "kvctl cert issue --help"
          runbook: "runbook.md#certificatemismatch"
      - alert: StandingJobFailed
        expr: max by (job) (kvd_trouble{trouble="standing-job-failed"}) > 0
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: "The job's output no longer follows its input. Remove the cause and submit the job again with the same output, or acknowledge the failure with kvctl job cancel."
          command: "kvctl health"
          runbook: "runbook.md#standingjobfailed"
      - alert: StandingJobBehind
        expr: max by (job) (kvd_trouble{trouble="standing-job-behind"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The job's output is out of date, and the stores keep all history since its timestamp."
          command: "kvctl health"
          runbook: "runbook.md#standingjobbehind"
      - alert: BackupFailed
        expr: max by (job) (kvd_trouble{trouble="backup-failed"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Writes since the last good backup can't be restored. Remove the cause and run the backup again, or clear this with kvctl backup status --dismiss."
          command: "kvctl backup status"
          runbook: "runbook.md#backupfailed"
      - alert: BackupStalled
        expr: max by (job) (kvd_trouble{trouble="backup-stalled"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The backup hangs, or its process was killed. Stop it and run it again, which resumes it, or clear this with kvctl backup status --dismiss."
          command: "kvctl backup status"
          runbook: "runbook.md#backupstalled"
      - alert: BackupOverdue
        expr: max by (job) (kvd_trouble{trouble="backup-overdue"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Writes since the last good backup can't be restored. Make a backup. If a directory is no longer in use, remove it from the list with kvctl backup status --dismiss."
          command: "kvctl backup status"
          runbook: "runbook.md#backupoverdue"
      - alert: PinHoldsHistory
        expr: max by (job) (kvd_trouble{trouble="pin-holds-history"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The stores keep every version since the pin, so deletes and overwrites free no disk space. Release it with kvctl backup pins --release, or cancel the job that holds it."
          command: "kvctl backup pins"
          runbook: "runbook.md#pinholdshistory"
