"""Mutants of the replication between clusters, in the form of mutants.py."""

STANDBY_MUTANTS = [
    ("standby: a scan does not wait for a prepared transaction",
     "server/backup/standby/version_scan.cc",
     "return at > meta.SettledUpto(node::RangeOf(span));", "return false;"),
    ("standby: a forced promotion keeps the incomplete round",
     "server/controller/standby/standby_rules.cc",
     "(record->has_round() || recovered)", "recovered"),
    ("standby: a former primary keeps its tail", "server/controller/standby/standby_rules.cc",
     "if (kept < record->written_upto()) {", "if (kept == 0) {"),
    ("standby: a repeated copy deletes nothing", "server/backup/standby/page_decoder.cc",
     "AddRow({key, at_, tombstone});", ""),
    ("standby: a planned promotion does not await the last writes",
     "server/controller/standby/replicator.cc",
     "offer.fenced() && offer.timestamp() == record->role().replicated()", "offer.fenced()"),
    ("standby: the spans that have left a group are dropped",
     "server/backup/standby/version_scan.cc",
     "*page_.mutable_remaining() = std::move(elsewhere);", ""),
    ("standby: a repeated copy keeps the history with its gap",
     "server/controller/standby/replicator.cc",
     "record->round().snapshot() || !record->promotable()", "!record->promotable()"),
]
