# Generated; do not edit. To regenerate: KVD_REWRITE=1 tests/run.sh -R ^health_test
groups:
  - name: kvd
    rules:
      - alert: GroupLost
        expr: max by (job, group) (kvd_trouble{trouble="group-lost"}) > 0
        for: 0s
        labels:
          severity: critical
        annotations:
          summary: "Group {{ $labels.group }}: The group's keys cannot be read or written, because the stores of a majority of its replicas were permanently removed."
          command: "kvctl recover --plan"
          runbook: "runbook.md#grouplost"
      - alert: GroupWithoutMajority
        expr: max by (job, group) (kvd_trouble{trouble="group-without-majority"}) > 0
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "Group {{ $labels.group }}: The group's keys cannot be read or written until a majority of its stores is running. Restart these stores. Recover the group only if they are permanently lost."
          command: "kvctl recover --plan"
          runbook: "runbook.md#groupwithoutmajority"
      - alert: GroupWithoutLeader
        expr: max by (job, group) (kvd_trouble{trouble="group-without-leader"}) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Group {{ $labels.group }}: The group's keys cannot be read or written until its replicas elect a leader."
          command: "kvctl group show {{ $labels.group }}"
          runbook: "runbook.md#groupwithoutleader"
      - alert: DiskCritical
        expr: max by (job, store) (kvd_trouble{trouble="disk-critical"}) > 0
        for: 0s
        labels:
          severity: critical
        annotations:
          summary: "Store {{ $labels.store }}: The store's disk is too full to accept any writes, so its replicas fall behind. Delete other files on the disk, delete keys, or add a store."
          command: "kvctl store list"
          runbook: "runbook.md#diskcritical"
      - alert: ControllerWithoutLeader
        expr: sum by (job) (kvd_controller_leads) < 1
        for: 30s
        labels:
          severity: warning
        annotations:
          summary: "The controller has no leader. Groups that have a leader still serve data, but shards and replicas are not moved or repaired, and no store can join."
          command: "kvctl recover --plan"
          runbook: "runbook.md#controllerwithoutleader"
      - alert: StoreDown
        expr: max by (job, store) (kvd_trouble{trouble="store-down"}) > 0
        for: 30s
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: Each group with a replica on the store tolerates one failure fewer. Restart the store. If it is permanently lost, remove it, and its replicas are recreated on other stores immediately. A removed store cannot return with its data."
          command: "kvctl store show {{ $labels.store }}"
          runbook: "runbook.md#storedown"
      - alert: StoreUnreachable
        expr: max by (job, store) (kvd_trouble{trouble="store-unreachable"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store is down, or unreachable from the store that was queried. Health problems that only it can detect are missing from the report."
          command: "kvctl status"
          runbook: "runbook.md#storeunreachable"
      - alert: StateDamaged
        expr: max by (job, store) (kvd_trouble{trouble="state-damaged"}) > 0
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store found corrupt data on its disk. It rebuilds the data automatically if another replica is intact. Consider replacing the disk."
          command: "kvctl verify"
          runbook: "runbook.md#statedamaged"
      - alert: StateRebuilding
        expr: max by (job, group, store) (kvd_trouble{trouble="state-rebuilding"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Replica of group {{ $labels.group }} on store {{ $labels.store }}: The replica has no data yet. It provides no redundancy until it has received all data from another replica."
          command: "kvctl group show {{ $labels.group }}"
          runbook: "runbook.md#staterebuilding"
      - alert: ReplicasMissing
        expr: max by (job, group) (kvd_trouble{trouble="replicas-missing"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Group {{ $labels.group }}: The group has fewer replicas than the settings require, so one more failure may make it unavailable or lose data. The controller adds replicas automatically. If too few stores are left, add one, or lower the setting replicas."
          command: "kvctl op list"
          runbook: "runbook.md#replicasmissing"
      - alert: NoRoomToRepair
        expr: max by (job, store) (kvd_trouble{trouble="no-room-to-repair"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store is down, and no other store can take over its replicas. Add a store, or free disk space on the existing stores."
          command: "kvctl store list"
          runbook: "runbook.md#noroomtorepair"
      - alert: ReplicaLags
        expr: max by (job, group, store) (kvd_trouble{trouble="replica-lags"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Replica of group {{ $labels.group }} on store {{ $labels.store }}: The replica lacks the latest writes. It provides no redundancy for them, and cannot take over as leader immediately."
          command: "kvctl group show {{ $labels.group }}"
          runbook: "runbook.md#replicalags"
      - alert: SnapshotStuck
        expr: max by (job, group, store) (kvd_trouble{trouble="snapshot-stuck"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Replica of group {{ $labels.group }} on store {{ $labels.store }}: The replica is so far behind that it needs a snapshot, and has not received one yet. It provides no redundancy until then. Check for a full disk or a slow network."
          command: "kvctl group show {{ $labels.group }}"
          runbook: "runbook.md#snapshotstuck"
      - alert: ReplicaSetAside
        expr: max by (job, group, store) (kvd_trouble{trouble="replica-set-aside"}) > 0
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: "Replica of group {{ $labels.group }} on store {{ $labels.store }}: The replica is quarantined: the controller does not know it, although its group never removed it. It serves no requests and will be deleted later. If the group is missing data, stop the store and keep its data directory."
          command: "kvctl recover --plan"
          runbook: "runbook.md#replicasetaside"
      - alert: DrainStuck
        expr: max by (job, store) (kvd_trouble{trouble="drain-stuck"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store is being drained, but no other store can take over its replicas. Add a store, or cancel the drain."
          command: "kvctl store undrain {{ $labels.store }}"
          runbook: "runbook.md#drainstuck"
      - alert: DiskLow
        expr: max by (job, store) (kvd_trouble{trouble="disk-low"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store is low on disk space and rejects writes that add data. Reads and deletes still work. Delete other files on the disk, delete keys, or add a store."
          command: "kvctl store list"
          runbook: "runbook.md#disklow"
      - alert: SlowStore
        expr: max by (job, store) (kvd_trouble{trouble="slow-store"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store is slow, and delays the writes that need it for a majority. If its disk or network stays slow, drain it."
          command: "kvctl store drain {{ $labels.store }}"
          runbook: "runbook.md#slowstore"
      - alert: DiskPaused
        expr: max by (job, store) (kvd_trouble{trouble="disk-paused"}) > 0
        for: 10s
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store's disk does not complete writes. Its replicas fall behind, and writes that need them for a majority wait. Check the disk, and drain the store if the pauses recur."
          command: "kvctl store show {{ $labels.store }}"
          runbook: "runbook.md#diskpaused"
      - alert: RepeatedStalls
        expr: max by (job, store) (kvd_trouble{trouble="repeated-stalls"}) > 0
        for: 1m
        labels:
          severity: notice
        annotations:
          summary: "Store {{ $labels.store }}: The store repeatedly stops responding for half a second or more, which delays requests and can cause elections. Its log has a line with the cause of each long stall."
          command: "kvctl store show {{ $labels.store }}"
          runbook: "runbook.md#repeatedstalls"
      - alert: ClocksDiffer
        expr: max by (job, store) (kvd_trouble{trouble="clocks-differ"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store's clock differs from those of the other stores. Reads at a given time, and times that the store prints, are off by the same amount. Synchronise its clock, for example with NTP."
          command: "timedatectl"
          runbook: "runbook.md#clocksdiffer"
      - alert: OperationStuck
        expr: max by (job, group) (kvd_trouble{trouble="operation-stuck"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Group {{ $labels.group }}: An operation on shards or replicas is making no progress. It blocks other operations on the same shards or replicas."
          command: "kvctl health"
          runbook: "runbook.md#operationstuck"
      - alert: StoreNotScraped
        expr: up{job="kvd"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}. If it cannot scrape any store, no other alert can fire."
          command: "kvctl status"
          runbook: "runbook.md#storenotscraped"
      - alert: UpgradeUnfinished
        expr: max by (job) (kvd_trouble{trouble="upgrade-unfinished"}) > 0
        for: 1d
        labels:
          severity: notice
        annotations:
          summary: "Some stores still run an older release. The features of the new release are enabled only when all stores run it."
          command: "kvctl status"
          runbook: "runbook.md#upgradeunfinished"
      - alert: CertificateExpires
        expr: max by (job, store) (kvd_trouble{trouble="certificate-expires"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store's certificate or its CA certificate expires soon, or has expired. After expiry, new connections to the store fail. Put new files into its --tls-dir; it reloads them without a restart."
          command: "kvctl cert issue --help"
          runbook: "runbook.md#certificateexpires"
      - alert: CertificateUnusable
        expr: max by (job, store) (kvd_trouble{trouble="certificate-unusable"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store cannot use the files in its --tls-dir. It continues with the certificates that it loaded earlier, but would fail to restart. Replace the files."
          command: "kvctl cert issue --help"
          runbook: "runbook.md#certificateunusable"
      - alert: RightsUnknown
        expr: max by (job, store) (kvd_trouble{trouble="rights-unknown"}) > 0
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "Store {{ $labels.store }}: The store cannot confirm the current permissions, and rejects all users until it reaches the controller. Repair its network, or start the controller's stores. Until then, kvctl works with a store's --tls-dir."
          command: "kvctl status"
          runbook: "runbook.md#rightsunknown"
      - alert: AuditIncomplete
        expr: max by (job, store) (kvd_trouble{trouble="audit-incomplete"}) > 0
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: Some requests that the store serves are missing from its audit log. Free disk space for --audit-log, or move it to a faster disk."
          command: "df -h"
          runbook: "runbook.md#auditincomplete"
      - alert: WithoutTls
        expr: max by (job, store) (kvd_trouble{trouble="without-tls"}) > 0
        for: 1h
        labels:
          severity: notice
        annotations:
          summary: "Store {{ $labels.store }}: Anyone who can reach the store's port can read and delete all data. Enable TLS, or accept the risk by starting the store with --insecure."
          command: "kvctl cert --help"
          runbook: "runbook.md#withouttls"
      - alert: CertificateMismatch
        expr: max by (job, store) (kvd_trouble{trouble="certificate-mismatch"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store and its peers do not trust each other's CA. Open connections still work, but new ones fail, including those of clients. Put a certificate issued by the cluster's CA into its --tls-dir, or append the new CA to every ca.crt."
          command: "kvctl cert issue --help"
          runbook: "runbook.md#certificatemismatch"
      - alert: StandingJobFailed
        expr: max by (job) (kvd_trouble{trouble="standing-job-failed"}) > 0
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: "A run of a continuous job has failed, so its output is stale. The job recovers when the cause is fixed; if it has ended, resubmit it. kvctl job cancel acknowledges the failure."
          command: "kvctl health"
          runbook: "runbook.md#standingjobfailed"
      - alert: StandingJobBehind
        expr: max by (job) (kvd_trouble{trouble="standing-job-behind"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The output of a continuous job is out of date, and the stores retain all history since its timestamp."
          command: "kvctl health"
          runbook: "runbook.md#standingjobbehind"
      - alert: JobsWaiting
        expr: max by (job) (kvd_trouble{trouble="jobs-waiting"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A job has been waiting in the queue or for a job thread. Cancel jobs that are no longer needed, or raise jobs-at-once or --job-threads."
          command: "kvctl job list --open"
          runbook: "runbook.md#jobswaiting"
      - alert: BackupFailed
        expr: max by (job) (kvd_trouble{trouble="backup-failed"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A backup has failed. Writes since the last successful backup cannot be restored. Fix the cause. The stores retry their own backups. Run a backup to a local directory again, or dismiss its problem with kvctl backup status --dismiss."
          command: "kvctl backup status"
          runbook: "runbook.md#backupfailed"
      - alert: BackupStalled
        expr: max by (job) (kvd_trouble{trouble="backup-stalled"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The backup is stuck, or its process was killed. Stop it and run it again to resume it, or dismiss the problem with kvctl backup status --dismiss."
          command: "kvctl backup status"
          runbook: "runbook.md#backupstalled"
      - alert: BackupOverdue
        expr: max by (job) (kvd_trouble{trouble="backup-overdue"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A backup is overdue. Writes since the last successful backup cannot be restored. Run a backup, or raise the --rate of a schedule that is too slow. If a backup directory is no longer in use, remove it from the list with kvctl backup status --dismiss."
          command: "kvctl backup status"
          runbook: "runbook.md#backupoverdue"
      - alert: BackupChainAbandoned
        expr: max by (job) (kvd_trouble{trouble="backup-chain-abandoned"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A schedule has stopped extending its chain. Writes since its last backup cannot be restored until a new full backup is complete. The stores begin it as soon as the target is available."
          command: "kvctl backup status"
          runbook: "runbook.md#backupchainabandoned"
      - alert: BackupVerificationFailed
        expr: max by (job) (kvd_trouble{trouble="backup-verification-failed"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The newest chain of backups cannot be restored correctly. The stores begin a new chain and verify it, and delete no older chain until then. Find out what has changed the target or the keys."
          command: "kvctl backup status"
          runbook: "runbook.md#backupverificationfailed"
      - alert: BackupUnrestorable
        expr: max by (job) (kvd_trouble{trouble="backup-unrestorable"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Some retained backups cannot be restored. Put back their key or their objects, and run kvctl backup verify; or make a full backup, and delete them with kvctl backup prune."
          command: "kvctl backup status"
          runbook: "runbook.md#backupunrestorable"
      - alert: BackupPaused
        expr: max by (job) (kvd_trouble{trouble="backup-paused"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "A schedule makes no backups, because it was paused or restored from another cluster. Continue it with kvctl backup resume, or remove it with kvctl backup unschedule."
          command: "kvctl backup status"
          runbook: "runbook.md#backuppaused"
      - alert: BackupUnencrypted
        expr: max by (job) (kvd_trouble{trouble="backup-unencrypted"}) > 0
        for: 1h
        labels:
          severity: notice
        annotations:
          summary: "The stores encrypt their own files, but not the backups. Start them with --backup-key-file, unless the target encrypts its objects."
          command: "kvctl backup status"
          runbook: "runbook.md#backupunencrypted"
      - alert: PinHoldsHistory
        expr: max by (job) (kvd_trouble{trouble="pin-holds-history"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The stores retain every version since the pin's timestamp, so deletes and overwrites free no disk space. Release the pin with kvctl backup pins --release, or cancel the job that holds it. That history is then deleted, and an undo or an incremental backup cannot use it."
          command: "kvctl backup pins"
          runbook: "runbook.md#pinholdshistory"
      - alert: StorageQuota
        expr: max by (job) (kvd_trouble{trouble="storage-quota"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The values or the history of a prefix use at least 90 % of their limit. At the limit it accepts only reads and deletes. Delete keys, write less, or raise the limit with kvctl quota set."
          command: "kvctl quota list"
          runbook: "runbook.md#storagequota"
      - alert: KeyspaceQuota
        expr: max by (job) (kvd_trouble{trouble="keyspace-quota"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "An etcd keyspace uses at least 90 % of its quota. At the quota it accepts only reads, deletes and compactions. Raise the quota, or delete its earlier revisions with etcdctl compact."
          command: "kvctl etcd keyspace list"
          runbook: "runbook.md#keyspacequota"
      - alert: KeyspacePort
        expr: max by (job) (kvd_trouble{trouble="keyspace-port"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A store cannot listen on the port of an etcd keyspace. Free the port, or choose another one with kvctl etcd keyspace set."
          command: "kvctl etcd keyspace list"
          runbook: "runbook.md#keyspaceport"
      - alert: StoreUnencrypted
        expr: max by (job, store) (kvd_trouble{trouble="store-unencrypted"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store keeps its replicas in plain text. Add a store with an encryption key, and then drain and remove this one. The setting require-encryption refuses new stores without a key."
          command: "kvctl store drain {{ $labels.store }}"
          runbook: "runbook.md#storeunencrypted"
      - alert: RequestsFailing
        expr: max by (job, group, store) (kvd_trouble{trouble="requests-failing"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Replica of group {{ $labels.group }} on store {{ $labels.store }}: For at least 10 seconds, the store has kept refusing requests for keys of the group, or has made them wait in vain. The message has the latest key and its error. Typical causes are a bulk change or a transaction that holds the keys, a shard move that is stuck, and overload."
          command: "kvctl op list"
          runbook: "runbook.md#requestsfailing"
      - alert: UndoWindowEnded
        expr: max by (job) (kvd_trouble{trouble="undo-window-ended"}) > 0
        for: 1m
        labels:
          severity: notice
        annotations:
          summary: "Disk space was low, so the cluster has discarded history that the setting undo-window-s promises. Recent bulk changes can no longer be undone; use a backup instead. The notice ends when their windows would have ended."
          command: "kvctl op list --all"
          runbook: "runbook.md#undowindowended"
      - alert: StandbyLagging
        expr: max by (job) (kvd_trouble{trouble="standby-lagging"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A forced promotion would lose the primary's recent writes. Check the primary, the connection to it, and the load of this cluster. If the primary is lost, run kvctl standby promote --replace-primary, which gives up those writes."
          command: "kvctl standby status"
          runbook: "runbook.md#standbylagging"
      - alert: StandbyStopped
        expr: max by (job) (kvd_trouble{trouble="standby-stopped"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The standby no longer copies its primary, because their data may differ. It may have the only copy of acknowledged writes. Save them first with kvctl diff or kvctl export, or keep them by promoting the standby. Afterwards, kvctl standby follow --discard deletes them and continues the replication."
          command: "kvctl standby status"
          runbook: "runbook.md#standbystopped"
      - alert: StandbyIncomplete
        expr: max by (job) (kvd_trouble{trouble="standby-incomplete"}) > 0
        for: 1h
        labels:
          severity: notice
        annotations:
          summary: "The standby cannot be promoted until it has copied all of its primary's data."
          command: "kvctl standby status"
          runbook: "runbook.md#standbyincomplete"
      - alert: StandbyAbsent
        expr: max by (job) (kvd_trouble{trouble="standby-absent"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A standby does not copy this cluster's writes. While its history is kept, deletes and overwrites free no disk space; after that it must copy all keys again. Repair the standby, or remove it with kvctl standby forget, which releases that history."
          command: "kvctl standby status"
          runbook: "runbook.md#standbyabsent"
      - alert: StandbyOmission
        expr: max by (job) (kvd_trouble{trouble="standby-omission"}) > 0
        for: 5m
        labels:
          severity: notice
        annotations:
          summary: "The cluster has refused a setting, a keyspace port, a job or a schedule of its primary. Remove the cause, and apply the item by hand. The notice ends when the item is inherited, or one day after a promotion."
          command: "kvctl standby status"
          runbook: "runbook.md#standbyomission"
      - alert: StandbyAhead
        expr: max by (job) (kvd_trouble{trouble="standby-ahead"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "A recovery or a rollback has removed acknowledged writes from this cluster, and a standby has the only copy. Run kvctl health against the standby, which tells how to save them."
          command: "kvctl standby status"
          runbook: "runbook.md#standbyahead"
      - alert: StandbyClock
        expr: max by (job) (kvd_trouble{trouble="standby-clock"}) > 0
        for: 10m
        labels:
          severity: notice
        annotations:
          summary: "The clocks of the standby and its primary differ. The replication is not affected, but the timestamps after a promotion would be wrong. Synchronise the clocks of both clusters."
          command: "kvctl standby status"
          runbook: "runbook.md#standbyclock"
      - alert: ClusterReadOnly
        expr: max by (job) (kvd_trouble{trouble="cluster-read-only"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The cluster accepts no writes, and receives none from a primary. If its standby has been promoted, run kvctl standby follow. Otherwise make it writable with kvctl standby promote."
          command: "kvctl standby status"
          runbook: "runbook.md#clusterreadonly"
      - alert: ClusterReplaced
        expr: max by (job) (kvd_trouble{trouble="cluster-replaced"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Another cluster has taken over, so this one refuses writes and reads of the present. Make it a standby of its successor with kvctl standby follow. After a forced promotion it may have the only copy of its last writes: save them first with kvctl diff."
          command: "kvctl standby status"
          runbook: "runbook.md#clusterreplaced"
      - alert: TwoPrimaries
        expr: max by (job) (kvd_trouble{trouble="two-primaries"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Two clusters with a common history accept writes, so their data diverges. Keep the clients at one of them. At the other one, kvctl standby follow --discard deletes the writes since the promotion; save them first with kvctl diff. If both are meant to be writable, run kvctl standby forget."
          command: "kvctl standby status"
          runbook: "runbook.md#twoprimaries"
      - alert: RestoreIncomplete
        expr: max by (job) (kvd_trouble{trouble="restore-incomplete"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The cluster lacks data of its backup, and makes no backups. Keep clients away until the restore has ended. After a failure or an interruption, repeat kvctl restore --cluster with --replace, which deletes the keys written since, or accept the current data with kvctl backup status --dismiss-restore."
          command: "kvctl backup status"
          runbook: "runbook.md#restoreincomplete"
      - alert: CollectionNeedsRepair
        expr: max by (job) (kvd_trouble{trouble="collection-needs-repair"}) > 0
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: "Queries on the collection's indexes may miss records, and its unique indexes may admit duplicates. Repair the collection, which is safe beside its writers."
          command: "kvctl collection repair --help"
          runbook: "runbook.md#collectionneedsrepair"
      - alert: ClientNearLimit
        expr: max by (job, store) (kvd_trouble{trouble="client-near-limit"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: A user holds at least 90 % of its share of connections, watches, leases or other objects. At the limit, it gets no further ones; other users are not affected. Look for a leak in its program, or raise --memory-mb."
          command: "kvctl top"
          runbook: "runbook.md#clientnearlimit"
      - alert: MajorityOnOneHost
        expr: max by (job) (kvd_trouble{trouble="majority-on-one-host"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The loss of this host would stop the groups. With auto-balance, their replicas move as soon as three hosts have stores with free space. Add stores on other hosts, or correct the stores' label host."
          command: "kvctl store list"
          runbook: "runbook.md#majorityononehost"
      - alert: BackupCredentialsExpire
        expr: max by (job, store) (kvd_trouble{trouble="backup-credentials-expire"}) > 0
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: "Store {{ $labels.store }}: The store cannot renew its temporary credentials for S3. Once they have expired, its backups and restores fail. Correct the cause that the message names; the store retries automatically."
          command: "kvctl backup status"
          runbook: "runbook.md#backupcredentialsexpire"
