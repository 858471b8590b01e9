// Reads and changes table descriptors (proto/types/table_descriptor.h) through a client.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kvd/client.h"
#include "proto/types/table_descriptor.h"

namespace kvd::tables {

// `at` is a timestamp; 0: now.
absl::StatusOr<bool> HasKeys(Client* client, const KeyRange& range, uint64_t at = 0);
// Whether `range` has keys outside of `removed`.
absl::StatusOr<bool> HasKeysOutside(Client* client, const KeyRange& range,
                                    const std::optional<KeyRange>& removed);

// The descriptors whose prefixes overlap the range. Stores of earlier versions may deny the user
// some descriptors: those are left out.
absl::StatusOr<TableCatalog> ReadCatalog(Client* client, const KeyRange& range, uint64_t at = 0);
// The present descriptor of exactly this prefix, if it has one.
absl::StatusOr<std::optional<TableDescriptor>> ReadDescriptor(Client* client,
                                                              const std::string& prefix);
// The parts of the range; of parts with different layouts only those with rows, or else one part.
// Never empty. FAILED_PRECONDITION if a table is incomplete or its descriptor malformed.
absl::StatusOr<std::vector<TablePart>> ReadParts(Client* client, const KeyRange& range,
                                                 uint64_t at = 0);

// Opens a scan and moves it to its first row, if there is one (`more`). The timestamp of a
// linearizable scan also covers all changes of the range's descriptors that were acknowledged
// before.
struct OpenScan {
  std::unique_ptr<Scanner> scanner;
  bool more = false;
};
OpenScan ScanTable(Client* client, ScanOptions options);

// Replaces a descriptor atomically with the result of `change`, which may be called several times.
// Nothing stands for no descriptor. Waits while a job publishes the descriptor.
using DescriptorChange =
    std::function<std::optional<TableDescriptor>(std::optional<TableDescriptor>)>;
absl::Status UpdateDescriptor(Client* client, const std::string& prefix,
                              const DescriptorChange& change);

// Completes `operation`, which has written rows of the layout `written`, by applying `change`. If
// another writer has set a different layout meanwhile, the table stays incomplete: ABORTED.
absl::Status CompleteDescriptor(Client* client, const std::string& prefix,
                                const std::string& operation, const TableLayout& written,
                                const DescriptorChange& change);

}  // namespace kvd::tables
