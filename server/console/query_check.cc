#include "server/console/query_check.h"

#include <google/protobuf/descriptor.h>

#include <set>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "proto/foundation/encoding/bytes.h"
#include "server/console/request_guard.h"

namespace kvd::console {
namespace {

// "ttlMs" and "ttl_ms" are one name; "range.start" and "range%5Bstart%5D" count as "range".
std::string NormalName(const std::string& name) {
  return absl::AsciiStrToLower(
      absl::StrReplaceAll(name.substr(0, name.find_first_of(".[%")), {{"_", ""}, {"-", ""}}));
}

// The fields at any depth, and the usual filters and options of other HTTP APIs.
std::set<std::string> MeaningfulNames(const google::protobuf::Descriptor* type) {
  std::set<std::string> names = {
      "after", "at",       "before",  "cas",       "dryrun", "end",     "filter", "from", "id",
      "key",   "keys",     "limit",   "match",     "offset", "pattern", "prefix", "q",    "query",
      "range", "rangeend", "recurse", "recursive", "since",  "start",   "to",     "ttl",  "where"};
  std::set<const google::protobuf::Descriptor*> seen = {type};
  for (std::vector pending = {type}; !pending.empty();) {
    const google::protobuf::Descriptor* message = pending.back();
    pending.pop_back();
    for (int i = 0; i < message->field_count(); ++i) {
      names.insert(NormalName(std::string(message->field(i)->name())));
      const google::protobuf::Descriptor* nested = message->field(i)->message_type();
      if (nested != nullptr && seen.insert(nested).second) pending.push_back(nested);
    }
  }
  return names;
}

}  // namespace

absl::Status CheckQuery(const std::string& query, const google::protobuf::Message& request) {
  if (query.empty()) return absl::OkStatus();
  std::set<std::string> meaningful = MeaningfulNames(request.GetDescriptor());
  // The parameters are then the only description of the change, even if they are misspelt.
  bool empty_change = HasEffect(request) && request.ByteSizeLong() == 0;
  for (absl::string_view parameter : absl::StrSplit(query, '&', absl::SkipEmpty())) {
    std::string name(parameter.substr(0, parameter.find('=')));
    if (!meaningful.contains(NormalName(name)) && (!empty_change || name == "_")) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "the query parameter ", Printable(name), " is not supported: send the fields of ",
        request.GetDescriptor()->name(), " as JSON in the body"));
  }
  return absl::OkStatus();
}

}  // namespace kvd::console
