#include "client/kvctl/text/format.h"

#include <algorithm>
#include <clocale>
#include <cstdio>
#include <cwchar>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "kvd/client.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/hex.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/error.h"
#include "proto/types/timestamp.h"

namespace kvd::kvctl {

std::string Escape(std::string_view bytes) {
  static constexpr char kHex[] = "0123456789abcdef";
  std::string out;
  bool utf8 = IsUtf8(bytes);
  for (unsigned char c : bytes) {
    if (c == '\\')
      out += "\\\\";
    else if (c == '\t')
      out += "\\t";
    else if (c == '\n')
      out += "\\n";
    else if (c < 0x20 || c == 0x7f || (c >= 0x80 && !utf8)) {
      out += "\\x";
      out += kHex[c >> 4];
      out += kHex[c & 15];
    } else {
      out += static_cast<char>(c);
    }
  }
  return out;
}

std::optional<std::string> Unescape(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '\\') {
      out += text[i];
      continue;
    }
    if (++i == text.size()) return std::nullopt;
    switch (text[i]) {
      case '\\': out += '\\'; break;
      case 't': out += '\t'; break;
      case 'n': out += '\n'; break;
      case 'x': {
        if (i + 2 >= text.size()) return std::nullopt;
        std::optional<std::string> byte = FromHex(text.substr(i + 1, 2));
        if (!byte) return std::nullopt;
        out += *byte;
        i += 2;
        break;
      }
      default: return std::nullopt;
    }
  }
  return out;
}

std::string JsonString(std::string_view utf8) {
  std::string out = "\"";
  for (char c : utf8) {
    auto u = static_cast<unsigned char>(c);
    if (c == '"' || c == '\\')
      out += std::string("\\") + c;
    else if (c == '\n')
      out += "\\n";
    else if (c == '\t')
      out += "\\t";
    else if (u < 0x20) {
      char buffer[8];
      std::snprintf(buffer, sizeof buffer, "\\u%04x", u);
      out += buffer;
    } else {
      out += c;
    }
  }
  return out + "\"";
}

std::string JsonText(std::string_view bytes) {
  return IsUtf8(bytes) ? JsonString(bytes) : JsonString(Escape(bytes));
}

std::string JsonTextArray(const std::vector<std::string>& texts) {
  auto quote = [](std::string* out, const std::string& text) { *out += JsonText(text); };
  return absl::StrCat("[", absl::StrJoin(texts, ", ", quote), "]");
}

std::string JsonBytes(const std::string& name, std::string_view bytes) {
  if (IsUtf8(bytes)) return absl::StrCat("\"", name, "\": ", JsonString(bytes));
  return absl::StrCat("\"", name, "_base64\": \"", absl::Base64Escape(ToAbsl(bytes)), "\"");
}

std::string JsonNumber(const std::string& name, uint64_t value) {
  return absl::StrCat("\"", name, "\": ", value, ", \"", name, "_text\": \"", value, "\"");
}

std::string JsonNumber(const std::string& name, int64_t value) {
  return absl::StrCat("\"", name, "\": ", value, ", \"", name, "_text\": \"", value, "\"");
}

size_t WidthOf(const std::string& text) {
  // The C library knows the width of a character only in a locale that has it.
  static const locale_t kUtf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  if (kUtf8 == nullptr) return text.size();
  locale_t before = uselocale(kUtf8);
  size_t width = 0;
  mbstate_t state{};
  for (size_t at = 0; at < text.size();) {
    wchar_t c = 0;
    size_t bytes = mbrtowc(&c, text.data() + at, text.size() - at, &state);
    bool character = bytes != 0 && bytes <= text.size() - at;
    int columns = character ? wcwidth(c) : 1;
    if (!character) state = {};
    width += static_cast<size_t>(std::max(0, columns));
    at += character ? bytes : 1;
  }
  uselocale(before);
  return width;
}

std::string Table(const std::vector<std::vector<std::string>>& rows) {
  std::vector<size_t> widths;
  for (const auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], WidthOf(row[i]));
  }
  std::string out;
  for (size_t r = 0; r < rows.size(); ++r) {
    std::string line;
    for (size_t i = 0; i < rows[r].size(); ++i) {
      line += rows[r][i];
      if (i + 1 < rows[r].size()) line.append(widths[i] - WidthOf(rows[r][i]) + 2, ' ');
    }
    out += line + "\n";
    if (r != 0) continue;
    for (size_t i = 0; i < widths.size(); ++i) {
      out.append(widths[i], '-');
      out += i + 1 < widths.size() ? "  " : "\n";
    }
  }
  return out;
}

std::string Record(const std::vector<std::pair<std::string, std::string>>& fields) {
  size_t width = 0;
  for (const auto& [name, value] : fields) width = std::max(width, name.size());
  std::string out;
  for (const auto& [name, value] : fields)
    absl::StrAppend(&out, name, std::string(width - name.size() + 2, ' '), value, "\n");
  return out;
}

std::string HumanBytes(uint64_t bytes) {
  const char* units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
  auto value = static_cast<double>(bytes);
  int unit = 0;
  while (value >= 1024 && unit < 4) {
    value /= 1024;
    ++unit;
  }
  char buffer[32];
  std::snprintf(buffer, sizeof buffer, unit == 0 ? "%.0f %s" : "%.1f %s", value, units[unit]);
  return buffer;
}

std::string TimeToSecond(uint64_t timestamp) {
  if (timestamp == 0) return "-";
  auto millis = static_cast<int64_t>(MillisOf(Timestamp(timestamp)));
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixMillis(millis), absl::UTCTimeZone());
}

int ExitCode(const absl::Status& status) {
  if (status.ok()) return 0;
  if (IsOutcomeUnknown(status)) return 4;
  if (ReasonOf(status) == ErrorReason::kQuotaExceeded) return 5;
  switch (status.code()) {
    case absl::StatusCode::kNotFound: return 1;
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kOutOfRange: return 2;
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kDeadlineExceeded:
    case absl::StatusCode::kResourceExhausted: return 3;
    case absl::StatusCode::kFailedPrecondition:
    case absl::StatusCode::kAborted: return 5;
    case absl::StatusCode::kDataLoss: return 6;
    case absl::StatusCode::kUnauthenticated:
    case absl::StatusCode::kPermissionDenied: return 8;
    default: return 7;
  }
}

}  // namespace kvd::kvctl
