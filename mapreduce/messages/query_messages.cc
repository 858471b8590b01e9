// SQL queries from and to messages.
#include "absl/strings/str_cat.h"
#include "mapreduce/messages/messages.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/cluster_identity.h"

namespace kvd::jobs {

Query FromMessage(const v1::Query& message) {
  Query query{message.text(), message.time_zone(), {}};
  for (const v1::Query::Parameter& parameter : message.parameters()) {
    query.parameters.emplace_back();
    if (parameter.has_text()) query.parameters.back() = parameter.text();
  }
  return query;
}

std::string QuerySummary(std::string_view text, size_t bytes_max) {
  constexpr std::string_view kEllipsis = "...";
  std::string line;
  bool space = false;
  for (size_t i = 0; i < text.size() && line.size() <= bytes_max; ++i) {
    bool blank = static_cast<uint8_t>(text[i]) <= ' ' || text[i] == '\x7f';
    if (!blank && space && !line.empty()) line.push_back(' ');
    if (!blank) line.push_back(text[i]);
    space = blank;
  }
  if (line.size() <= bytes_max) return line;
  return CutUtf8(line, bytes_max - kEllipsis.size()).append(kEllipsis);
}

absl::Status CheckQueriesSupported(uint32_t cluster_version) {
  if (cluster_version >= kSqlClusterVersion) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("SQL needs cluster version ", kSqlClusterVersion,
                   ", and the cluster has version ", cluster_version, ": upgrade all stores"));
}

}  // namespace kvd::jobs
