#include "server/console/kv/url.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/hex.h"

namespace kvd::console {
namespace {

constexpr std::string_view kKvRoot = "/kv/";

absl::StatusOr<std::string> PercentDecode(std::string_view text) {
  std::string bytes;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      bytes += text[i];
      continue;
    }
    const std::optional<std::string> byte = FromHex(text.substr(i + 1, 2));
    if (!byte || byte->empty()) {
      return absl::InvalidArgumentError(
          absl::StrCat(Printable(text.substr(i, 3)),
                       " in the URL is not valid percent-encoding; write a percent sign as %25"));
    }
    bytes += *byte;
    i += 2;
  }
  return bytes;
}

}  // namespace

bool IsKvPath(std::string_view path) { return path == "/kv" || path.starts_with(kKvRoot); }

absl::StatusOr<std::string> KeyOfPath(std::string_view path) {
  return PercentDecode(path.substr(std::min(path.size(), kKvRoot.size())));
}

std::string PathOfKey(std::string_view key) {
  constexpr char kDigits[] = "0123456789ABCDEF";
  // Clients remove the segments "." and "..", unless their slashes are encoded.
  const std::string segments = absl::StrCat("/", ToAbsl(key), "/");
  const bool has_dots = absl::StrContains(segments, "/./") || absl::StrContains(segments, "/../");
  std::string path(kKvRoot);
  for (char c : key) {
    auto byte = static_cast<unsigned char>(c);
    if (absl::ascii_isalnum(byte) || absl::StrContains("-._~:", c) || (c == '/' && !has_dots)) {
      path += c;
    } else {
      path += {'%', kDigits[byte >> 4], kDigits[byte & 15]};
    }
  }
  return path;
}

QueryParameters::QueryParameters(const std::string& query) {
  const std::string spaced = absl::StrReplaceAll(query, {{"+", " "}});
  for (absl::string_view parameter : absl::StrSplit(spaced, '&', absl::SkipEmpty())) {
    std::pair<std::string, std::string> parts = absl::StrSplit(parameter, absl::MaxSplits('=', 1));
    absl::StatusOr<std::string> name = PercentDecode(parts.first);
    absl::StatusOr<std::string> value = PercentDecode(parts.second);
    Check(name.status());
    Check(value.status());
    if (name.ok() && value.ok() && !unused_.emplace(*name, *value).second) {
      Check(absl::InvalidArgumentError(
          absl::StrCat("the query parameter ", Printable(*name), " is repeated")));
    }
  }
}

std::optional<std::string> QueryParameters::Text(const std::string& name) {
  known_.push_back(name);
  auto entry = unused_.extract(name);
  if (entry.empty()) return std::nullopt;
  return std::move(entry.mapped());
}

bool QueryParameters::Flag(const std::string& name, const char* advice) {
  const std::string text = Text(name).value_or("false");
  if (text.empty() || text == "1" || absl::EqualsIgnoreCase(text, "true")) return true;
  if (text != "0" && !absl::EqualsIgnoreCase(text, "false")) {
    Check(absl::InvalidArgumentError(
        absl::StrCat(name, " ", Printable(text), " is not true or false", advice)));
  }
  return false;
}

absl::Status QueryParameters::Finish() const {
  if (!status_.ok() || unused_.empty()) return status_;
  return absl::InvalidArgumentError(
      absl::StrCat("the query parameter ", Printable(unused_.begin()->first),
                   " is not supported; this request takes: ", absl::StrJoin(known_, ", ")));
}

}  // namespace kvd::console
