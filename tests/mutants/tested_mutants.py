"""Mutants by the CTest test that must detect them, in the form of cluster_mutants.py."""
from scenario_mutants import SCENARIO_MUTANTS

TESTED_MUTANTS = {
    **SCENARIO_MUTANTS,
    "layers_test": [
        ("layers: a range tombstone sees hidden versions", "server/storage/layers/layered_view.cc",
         "sources[0] = NewHidingIterator(base.NewIterator(options), hidden);",
         "sources[0] = base.NewIterator(options);",
         "return OpenSegment(base, *layers, hidden, segment);",
         "return NewHidingIterator(OpenSegment(base, *layers, hidden, segment), hidden);"),
        ("layers: a range tombstone deletes the rows of its own change",
         "server/storage/layers/tombstone_iterator.cc",
         "std::upper_bound(tombstones.begin(),", "std::lower_bound(tombstones.begin(),"),
        ("layers: a scan skips the rows that replace a range",
         "server/storage/layers/layered_view.cc",
         "above = *std::prev(later) - 1;", "above = *std::prev(later);"),
        ("layers: a row that was ingested before a crash is read twice",
         "server/storage/layers/merged_iterator.cc",
         "if (shadowed) source->Next();", "(void)shadowed;"),
        ("layers: a layer ends with its first file", "server/storage/layers/layer_file.cc",
         'KeyRange{"", std::string(it_->Valid() ? it_->user_key() : "")}', "KeyRange()"),
        ("layers: a compaction drops a tombstone above a layer",
         "server/storage/layers/layered_engine.cc",
         "  batch.Put(LayerPinKey(group_), pin);\n", ""),
    ],
    "sql_differential_test": [
        ("sql: a narrowed scan omits the key at its upper bound",
         "mapreduce/sql/planner/key_range.cc",
         "range.end = (outcomes & kEqual) != 0 ? after : bound;", "range.end = bound;"),
        ("sql: a partial sort keeps no rows for OFFSET",
         "mapreduce/sql/planner/stage_builder_sorts.cc",
         "std::min(ordering.offset + ordering.limit, kNoLimit)", "ordering.limit"),
    ],
    "sql_golden_test": [
        ("sql: a sum does not rescale its earlier terms",
         "mapreduce/sql/executor/aggregate/accumulators.cc",
         "Rescale(&sum, scale - state->scale) && ", ""),
    ],
    "sql_skew_test": [
        ("sql: a join reads only the first part of its spilled rows",
         "mapreduce/sql/executor/merge_join.cc",
         "more && status.ok();)", "more && status.ok(); more = false)"),
        ("sql: EXISTS ignores a condition beside its keys", "mapreduce/sql/executor/join_matcher.h",
         "join_.kind == JoinKind::kMark && !condition_;", "join_.kind == JoinKind::kMark;"),
    ],
    "backup_test": [
        ("restore: a time between two backups selects the earlier one", "proto/archive/catalog.cc",
         "std::find_if(chain.begin(), chain.end(), reaches) + 1",
         "std::find_if(chain.begin() + 1, chain.end(), [at](const Link& link) { return "
         "link.timestamp > at; })"),
        ("restore: a chain may lack a backup in its middle", "proto/archive/catalog.cc",
         " || previous->timestamp != link.manifest.after()", ""),
        ("restore: a key loses its lease", "client/tools/backup/leases/kvd_leases.cc",
         "PutWithLease(key.key, key.value, leases_[index].id, ", "Put(key.key, key.value, "),
        ("restore: a key loses its TTL", "client/tools/backup/restore.cc",
         "MillisOf(Timestamp(row.version().expires_at())), latest_ms", "uint64_t{0}, latest_ms"),
    ],
    "partial_restore_test": [
        ("restore: the holder of a lock is restored without its counter",
         "client/tools/backup/narrow_chain.cc",
         "    ranges.push_back({counter, counter + '\\0'});\n", ""),
    ],
}
