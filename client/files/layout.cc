#include "client/files/layout.h"

#include "absl/strings/str_cat.h"
#include "proto/bytes.h"
#include "proto/csv.h"
#include "proto/limits.h"

namespace kvd::files {
namespace {

constexpr std::string_view kLayouts = ".kvd/tables/";

}  // namespace

absl::StatusOr<std::optional<Layout>> FindLayout(Client* client, const std::string& prefix) {
  std::string key = (std::string(kLayouts) + prefix).substr(0, kKeyBytesMax);
  auto exact = client->Get(key);
  if (absl::IsPermissionDenied(exact.status())) return std::nullopt;
  if (!exact.ok()) return exact.status();
  std::optional<Value> found = *std::move(exact);
  // The last key before `key` is a prefix of it, or shares all such prefixes with it.
  while (!found) {
    auto last = client->Scan(
        {.start = std::string(kLayouts), .end = key + '\0', .limit = 1, .reverse = true});
    if (!last->Next()) {
      if (last->status().ok() || absl::IsPermissionDenied(last->status())) return std::nullopt;
      return last->status();
    }
    if (key.starts_with(last->key())) found = last->value();
    key.erase(std::mismatch(key.begin(), key.end(), last->key().begin(), last->key().end()).first,
              key.end());
  }
  auto row = SplitCsv(found->bytes);
  if (!row || row->size() < 2 || (*row)[1].size() != 1)
    return absl::FailedPreconditionError("the key " + Printable(key) +
                                         " holds no layout: delete it");
  return Layout{(*row)[0], (*row)[1][0], {row->begin() + 2, row->end()}};
}

absl::Status SaveLayout(Client* client, const std::string& prefix, const Layout& layout) {
  std::vector<std::string> row = {layout.format, {layout.delimiter}};
  row.insert(row.end(), layout.columns.begin(), layout.columns.end());
  std::string key = std::string(kLayouts) + prefix;
  absl::Status put = client->Put(key, JoinCsv(row)).status();
  return {put.code(),
          absl::StrCat("the columns can't be kept in ", Printable(key), ": ", put.message())};
}

std::string Describe(const Layout& layout) {
  if (layout.format != "csv") return layout.format;
  return "CSV with the columns " + Printable(JoinCsv(layout.columns), /*bytes_max=*/1000);
}

}  // namespace kvd::files
