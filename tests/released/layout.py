#!/usr/bin/env python3
"""Writes a C++ program that prints the binary interface of the client library, as a program sees it
that is built with the headers at hand: where each field lies, which entry of its class's table each
virtual function has, and the value of each enumerator. While that is equal, programs built with
older headers run with the library; when it differs, the library's SONAME has to.

  layout.py [COMMIT]    with an argument, it also covers the additions up to that release
"""
import sys

FIELDS = {
    "ClientOptions": "addresses deadline cluster_id",
    "ReadOptions": "consistency timestamp staleness_max deadline",
    "Value": "bytes version expires_at",
    "Condition": "key test value version",
    "WriteOptions": "conditions ttl atomic deadline",
    "WriteResult": "applied version existed counter length failed_condition current_version",
    "Operation": "type key value delta",
    "BatchResult": "conditions_held version items",
    "DeleteRangeResult": "deleted",
    "ScanOptions": "start end limit reverse keys_only count_only read",
    "JobCode": "kind text parameters",
    "JobInput": "start end",
    "JobOutput": "kind prefix",
    "JobLimits": "memory_bytes cpu spill_bytes attempts bad_records deadline output_bytes "
                 "concurrency",
    "JobSpec": "name recipe inputs timestamp parameters map combine reduce partition aggregator "
               "top order reducers output limits priority slice_bytes",
    "JobPhase": "name tasks tasks_done tasks_running reruns backups bytes bytes_done",
    "JobStatus": "id spec state reason submitted started ended input_timestamp phases left "
                 "counters bad_count bad_records input_bytes output_records output_bytes",
    "JobListOptions": "open limit before",
    "JobLogLine": "millis store task text",
    "JobLog": "lines missing",
    "JobDryRun": "records emits emitted output output_rows log counters error",
    "JobDryRun::Emit": "record key value",
    "JobParameter": "name help required fallback",
    "JobFunction": "name help role parameters",
    "JobFunctions": "functions recipes native",
    "JobSetting": "name value initial min max meaning",
}
VIRTUAL = {
    "Scanner": "Next key value status count timestamp",
    "Client": "Get MultiGet Put Append Delete Increment Batch DeleteRange Scan AsyncGet "
              "AsyncMultiGet AsyncPut AsyncAppend AsyncDelete AsyncIncrement AsyncBatch",
    "JobRows": "Next key value partition status",
    "Jobs": "Submit Get List Cancel Watch Wait Result Log DryRun Functions Settings SetSetting",
}
ENUMERATORS = {
    "Consistency": "kLinearizable kSnapshot kBoundedStale",
    "Condition::Test": "kValueEquals kVersionEquals kAbsent kPresent",
    "Operation::Type": "kPut kAppend kDelete kIncrement",
    "JobCode::Kind": "kNone kBuiltin kLua kNative",
    "JobOutput::Kind": "kReplace kMerge kJsonLines kCsv kInline",
    "JobAggregator": "kRecipe kSum kCount kMin kMax kTopK kHll kNone",
    "JobOrder": "kRecipe kNone kWithinPartition kTotal",
    "JobState": "kPending kRunning kPublishing kDone kFailed kCancelled",
}
FIELDS_7F2FAB7 = {
    "Credentials": "tls_dir user password",
    "TransactOptions": "deadline",
    "LeaseOptions": "ttl id keep on_lost",
    "LeaseInfo": "id ttl left keys",
    "HoldOptions": "ttl wait owner on_lost",
    "Leader": "number owner",
    "WatchOptions": "start end after resume previous keys_only only value_matches",
    "Change": "key deleted value version expires_at previous",
    "Changes": "changes resolved resume",
}
VIRTUAL_7F2FAB7 = {
    "Client": VIRTUAL["Client"] + " Transact Watch Grant PutWithLease Leases Revoke",
    "Transaction": "Get MultiGet Scan Put Delete Append Increment PutWithLease",
    "Lease": "id Holds Revoke",
    "Held": "number StillHeld Holds Release",
    "Work": "value Done",
    "Watcher": "Next",
}
ENUMERATORS_7F2FAB7 = {
    "Condition::Test": ENUMERATORS["Condition::Test"] + " kUnchanged",
    "JobOutput::Kind": ENUMERATORS["JobOutput::Kind"] + " kReplaceAll kStanding",
    "WatchOptions::Only": "kEverything kPuts kDeletes",
}
FIELDS_6F03FDC = {
    "BulkRange": "start end replace",
    "BulkRow": "key value deletes ttl expires_at_ms",
    "BulkProgress": "change_id round rows_sent rows committing",
    "BulkOptions": "ranges duplicates kind description exclusive memory_bytes temporary_directory"
                   " retry_timeout conflict_timeout cancel progress waiting before_commit",
    "BulkResult": "timestamp rows duplicates undo_window",
    "QueueOptions": "max_attempts retry_delay dead_letter",
    "WorkQueue": "",
    "SqlOptions": "parameters time_zone timestamp limits replace name priority nonce",
    "SqlColumn": "name type",
}
VIRTUAL_6F03FDC = {
    "Transaction": VIRTUAL_7F2FAB7["Transaction"] + " PutWithTtl Require OnCommit",
    "BulkWriter": "Add SetRanges SplitKeys ForEachRow opened Commit Cancel",
    "Bulk": "CheckSupported NewWriter DeleteRange",
    "QueueItem": "attempt DoneIn Retry",
    "SqlResult": "columns Next row status job",
    "Sql": "Execute Submit Wait Cancel",
}
ENUMERATORS_6F03FDC = {
    "JobCode::Kind": ENUMERATORS["JobCode::Kind"] + " kPipe kPython",
    "BulkDuplicates": "kRefuse kLastWins",
}
FIELDS_5477642 = {
    "OrderedPutResult": "applied key",
    "OrderedBatchResult": "conditions_held keys",
    "RowPage": "rows next_page_token timestamp",
    "JobView": "job prefix current age warning",
    "QueueLength": "ready taken delayed",
    "QueuedItem": "id value",
    "IndexOptions": "fields unique",
    "IndexInfo": "options state",
    "IndexQuery": "values start end",
    "PageOptions": "limit reverse page_token",
    "RecordPage": "records next_page_token",
    "RecordPage::Record": "id json",
    "CollectionReport": "records missing stale invalid findings",
    "Collection": "",
    "tuple::Bytes": "bytes",
    "tuple::Nested": "elements",
    "tuple::BigInteger": "negative magnitude",
    "tuple::Uuid": "",
    "tuple::Versionstamp": "",
    "tuple::Element": "",
    "tuple::Range": "start end",
}
VIRTUAL_5477642 = {
    "Client": VIRTUAL_7F2FAB7["Client"] + " Ttl SetTtl ExtendTtl RemoveTtl PutOrdered BatchOrdered",
    "Transaction": VIRTUAL_6F03FDC["Transaction"] + " ScanReverse IncrementWithTtl SetTtl ExtendTtl"
                                                    " RemoveTtl PutOrdered",
    "Jobs": VIRTUAL["Jobs"] + " Views Warnings",
    "QueueItem": VIRTUAL_6F03FDC["QueueItem"] + " id",
    "SqlResult": VIRTUAL_6F03FDC["SqlResult"] + " warnings",
    "Mirror": "Get Items timestamp staleness WaitFor",
}
ENUMERATORS_5477642 = {
    "Operation::Type": ENUMERATORS["Operation::Type"] + " kIncrementWithTtl kSetTtl kExtendTtl"
                                                        " kRemoveTtl kPutOrdered",
    "IndexInfo::State": "kBuilding kReady kDropping",
}
# The headers, fields, virtual functions and enumerators that each release has added, oldest first.
ADDITIONS = {
    "7f2fab7": ("recipes", FIELDS_7F2FAB7, VIRTUAL_7F2FAB7, ENUMERATORS_7F2FAB7),
    "6f03fdc": ("bulk queue sql", FIELDS_6F03FDC, VIRTUAL_6F03FDC, ENUMERATORS_6F03FDC),
    "5477642": ("collection mirror", FIELDS_5477642, VIRTUAL_5477642, ENUMERATORS_5477642),
}
PROGRAM = """#include <kvd/jobs.h>

#include <cstddef>
#include <cstring>
#include <iostream>

// A pointer to a virtual function holds its offset in the class's table, and 1 (Itanium C++ ABI).
template <class Function>
size_t EntryOf(Function function) {
  size_t offset = 0;
  std::memcpy(&offset, &function, sizeof offset);
  return offset / sizeof(void*);
}

void Print(const char* name, size_t value) { std::cout << name << " " << value << "\\n"; }

int main() {
"""


def each(table):
    return [(owner, name) for owner, names in table.items() for name in names.split()]


def main():
    count = list(ADDITIONS).index(sys.argv[1]) + 1 if sys.argv[1:] else 0
    for headers, fields, virtual, enumerators in list(ADDITIONS.values())[:count]:
        for header in headers.split():
            print(f"#include <kvd/{header}.h>")
        FIELDS.update(fields)
        VIRTUAL.update(virtual)
        ENUMERATORS.update(enumerators)
    print(PROGRAM, end="")
    for struct in FIELDS:
        print(f'  Print("size of {struct}", sizeof(kvd::{struct}));')
    for struct, field in each(FIELDS):
        print(f'  Print("place of {struct}::{field}", offsetof(kvd::{struct}, {field}));')
    for owner, function in each(VIRTUAL):
        print(f'  Print("entry of {owner}::{function}", EntryOf(&kvd::{owner}::{function}));')
    for enum, value in each(ENUMERATORS):
        print(f'  Print("value of {enum}::{value}", size_t(kvd::{enum}::{value}));')
    print("}")


if __name__ == "__main__":
    main()
