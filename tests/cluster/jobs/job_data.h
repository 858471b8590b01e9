// Data that tests of jobs put in and get out.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "kvd/client.h"
#include "kvd/jobs.h"
#include "tests/mapreduce/reference.h"

namespace kvd {

// About so many bytes of the headers that kvd is built with, in rows of some lines each.
Rows HeaderText(std::string_view prefix, size_t bytes);
// The licences that Debian has on every machine, likewise; deploy/quickstart.sh loads the same.
Rows LicenceText(std::string_view prefix);
// Words of which a few are frequent and most are rare.
Rows ZipfianText(std::string_view prefix, size_t bytes);

absl::Status PutRows(Client* client, const Rows& rows);
// Without the prefix.
absl::StatusOr<Rows> RowsUnder(Client* client, std::string_view prefix,
                               const ReadOptions& read = {});
// All rows of an output that is no keys; the order is that of its partitions.
absl::StatusOr<Pairs> ResultOf(Jobs* jobs, uint64_t job);

// A recipe from a prefix to where `output` says.
JobSpec RecipeOver(std::string recipe, std::string input, JobOutput output,
                   JobCode::Parameters parameters = {});

}  // namespace kvd
