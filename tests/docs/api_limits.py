"""The limits that docs/reference/limits.md lists, with their values taken from the C++ sources.

Files are named by base name, so that a file can move to another folder.
"""
import functools
import re

from stores import SOURCE

MODULES = ["client", "mapreduce", "proto", "server", "shardctrler"]
DEFINITION = re.compile(r"constexpr \w+ (k\w+) = ([^;]+);")

BYTES = [(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB"), (1, "B")]
SECONDS = [(365 * 86400, "years"), (86400, "days"), (3600, "h"), (1, "s")]
MILLIS = [(1000 * factor, unit) for factor, unit in SECONDS] + [(1, "ms")]

# In a value, {FILE:CONSTANT} stands for the constant. Its name selects the unit.
LIMITS = {
    "Keys and values": [
        ("Key", "1 B to {limits.h:kKeyBytesMax}"),
        ("Key that is attached to a lease", "{attach.cc:kAttachedBytesMax}"),
        ("Value, also after an append", "{limits.h:kValueBytesMax}"),
        ("TTL of a key", "{limits.h:kTtlMillisMax}")],
    "Writes and transactions": [
        ("Keys and values of one request, in total", "{limits.h:kRequestBytesMax}"),
        ("Operations of a batch, or of one branch of a transaction",
         "{limits.h:kBatchOperationsMax}"),
        ("Conditions of one request", "{limits.h:kConditionsMax}"),
        ("Conditions on ranges among them", "{limits.h:kRangeConditionsMax}"),
        ("Operations and conditions before cluster version 10",
         "{limits.h:kSmallBatchOperationsMax} and {limits.h:kSmallBatchConditionsMax}"),
        ("Keys deleted by one step of a range delete",
         "{limits.h:kDeleteRangeKeysMax}; default {limits.h:kDeleteRangeKeysDefault}"),
        ("Keys deleted by `DeleteRange` with `atomic`", "{limits.h:kAtomicDeleteKeysMax}"),
        ("Rows scanned by one transaction of an SDK", "{transact.cc:kScannedRowsMax}")],
    "Reads and watches": [
        ("Keys of a multi-get, or gets of one `Txn` request", "{limits.h:kMultiGetKeysMax}"),
        ("Values returned by a multi-get, in total", "{limits.h:kRequestBytesMax}"),
        ("Page of a scan", "{limits.h:kScanPageBytesMin} to {limits.h:kScanPageBytesMax}; "
         "default {limits.h:kScanPageBytesDefault}"),
        ("Staleness of a bounded-stale read",
         "{limits.h:kStalenessMillisMax}; default {limits.h:kStalenessMillisDefault}"),
        ("Regular expression of a watch", "{change_page.cc:kPatternBytesMax}"),
        ("Progress interval of a watch",
         "{change_page.cc:kProgressMillisMin} to {change_page.cc:kProgressMillisMax}")],
    "Leases": [
        ("TTL of a lease", "{limits.h:kLeaseMillisMin} to {limits.h:kLeaseMillisMax}"),
        ("Leases of one user, or of all clients without authentication", "{limits.h:kLeasesMax}"),
        ("Leases named by one request", "{limits.h:kLeasesNamedMax}"),
        ("Keys shown for one lease", "{limits.h:kLeaseKeysShownMax}"),
        ("Parties of a barrier", "{barrier.cc:kPartiesMax}")],
    "Locks, queues and collections": [
        ("Wait of one request; the clients repeat it", "{limits.h:kWaitMillisMax}"),
        ("Items that one request takes or lists", "{queue_keys.h:kQueueBatchMax}"),
        ("Records in a page of a query", "{find_records.cc:kPageRecordsMax}")],
    "Connections": [
        ("gRPC message size that a client should accept", "{limits.h:kMessageBytesMax}"),
        ("gRPC metadata of one call", "{listener.h:kMetadataBytesMax}"),
        ("Concurrent calls on one connection; further calls wait", "{listener.h:kStreamsMax}"),
        ("Watches of one C++ client, or on one `MultiWatch` stream",
         "{limits.h:kMultiWatchWatchesMax}"),
        ("Watches started by one `MultiWatch` message", "{limits.h:kMultiWatchStartsMax}"),
        ("Unacknowledged responses of one such watch", "{limits.h:kMultiWatchWindow}"),
        ("Items in one message of a pipeline", "{limits.h:kPipelineItemsMax}"),
        ("Items in flight on one pipeline", "{limits.h:kPipelineInFlightMax}"),
        ("Bytes from which a message is announced", "{limits.h:kAnnouncedBytesMin}"),
        ("Shards returned by one `Locate` call", "{limits.h:kLocateShardsMax}"),
        ("Stores returned by one `Locate` call", "{limits.h:kLocateStoresMax}")],
    "Jobs": [
        ("Name of a job", "{spec.h:kNameBytesMax}"),
        ("Input ranges", "{spec.h:kInputsMax}"),
        ("Scripts of one job, in total", "{spec.h:kScriptBytesMax}"),
        ("Command line of an external mapper", "{spec.h:kCommandLineBytesMax}"),
        ("Parameters", "{spec.h:kParametersMax}"),
        ("Name of a parameter", "{spec.h:kParameterNameBytesMax}"),
        ("Value of a parameter", "{spec.h:kParameterBytesMax}"),
        ("Input splits", "{command.h:kSlicesMax}"),
        ("Reducers", "{spec.h:kReducersMax}"),
        ("Entries of the aggregator `topk`", "{spec.h:kTopMax}"),
        ("SQL statement; separately, its parameters in total", "{graph.h:kQueryBytesMax}"),
        ("Parameters of an SQL statement", "{spec.h:kQueryParametersMax}")],
    "etcd API": [
        ("Key, including the keyspace's prefix", "{limits.h:kKeyBytesMax}"),
        ("Named keyspaces", "{etcd_keyspace.h:kKeyspacesMax}"),
        ("Concurrent calls on one connection to a store that serves the API",
         "{listener.h:kEtcdStreamsMax}"),
        ("Keys covered by one delete or transaction",
         "{transaction.h:kVisitedKeysMax}, with {transaction.h:kVisitedBytesMax} of values"),
        ("Data returned by one write or transaction", "{transaction.h:kReturnedBytesMax}"),
        ("Leases of one user in a keyspace", "{keyspace.h:kLeasesMax}")],
    "Administration": [
        ("Name of a user", "{user_names.h:kUserNameBytesMax}"),
        ("Password", "{secrets.h:kPasswordBytesMin} to {secrets.h:kPasswordBytesMax}"),
        ("All users, roles and quotas, in total", "{access_machine.h:kRecordBytesMax}"),
        ("Storage quotas on prefixes", "{storage_quota.h:kQuotasMax}"),
        ("Lifetime of a login's token",
         "`token-lifetime-s`; default {limits.h:kTokenSecondsDefault}"),
        ("Lifetime of a join token", "{access_machine.h:kInviteSecondsMax}"),
        ("Address of a store", "{limits.h:kAddressBytesMax}"),
        ("Labels of a store", "{command.h:kLabelsMax}"),
        ("Name or value of a label", "{command.h:kLabelBytesMax}"),
        ("Pins of history", "{pins.cc:kPinsMax}"),
        ("Lifetime of a pin", "{pin_role.cc:kPinSecondsMax}"),
        ("Backup targets with a schedule or a recent backup", "{schedule_role.cc:kSchedulesMax}"),
        ("URL of a backup target", "{target_url.cc:kTargetBytesMax}"),
        ("Interval of scheduled backups", "1 s to {schedule_changes.cc:kIntervalSecondsMax}"),
        ("Intervals between two full backups", "{schedule_changes.cc:kChainBackupsMax}")],
}
# Shared limits that no client can observe directly.
INTERNAL = {"kStoreReceiveBytesMax", "kDeleteRangeDeadKeysMax", "kTimestampAheadMillisMax"}
# The files of constants that other files use in their expressions.
IMPORTED = {"kKeyBytesMax": "limits.h", "kLeaseKeyBytes": "lease_records.h",
            "kOwnMarkBytes": "own_keys.h"}


@functools.cache
def sources(file):
    return [path.read_text() for module in MODULES for path in (SOURCE / module).rglob(file)]


def constant(file, name):
    """The value of the first definition of `name` in the one file `file` that defines it."""
    found = [dict(reversed(DEFINITION.findall(text))).get(name) for text in sources(file)]
    expressions = [expression for expression in found if expression]
    assert len(expressions) == 1, f"{len(expressions)} files named {file} define {name}"
    expression = re.sub(r"\w+\{(\d+)\}", r"\1", expressions[0].replace("'", ""))
    expression = re.sub(r"k\w+", lambda other: str(
        constant(IMPORTED.get(other[0], file), other[0])), expression)
    assert re.fullmatch(r"[\d\s()*+<-]+", expression), f"{file}: {name} = {expression}"
    return eval(expression)


def with_unit(name, number):
    """Uses the largest unit that divides the number, but avoids "1 days" and "1 years"."""
    for word, units in (("Bytes", BYTES), ("Millis", MILLIS), ("Seconds", SECONDS)):
        if word in name:
            return next(f"{number // factor:,} {unit}" for factor, unit in units
                        if number % factor == 0
                        and (number > factor or unit not in ("days", "years")))
    return f"{number:,}"


def rows(section):
    def value(match):
        return with_unit(match[2], constant(match[1], match[2]))
    return [(subject, re.sub(r"\{(\S+):(\w+)\}", value, text)) for subject, text in LIMITS[section]]


def unlisted():
    """The limits that all modules share and that are neither listed nor marked as internal."""
    shared, = (text for text in sources("limits.h") if "kKeyBytesMax =" in text)
    listed = set(re.findall(r"\{limits\.h:(\w+)\}", str(LIMITS)))
    return set(dict(DEFINITION.findall(shared))) - listed - INTERNAL
