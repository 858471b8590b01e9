#include "server/http/json_objects.h"

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace kvd::service {
namespace {

// The position of the quote that ends the string which opens at `at`, or one behind the text.
size_t EndOfString(std::string_view text, size_t at) {
  for (++at; at < text.size() && text[at] != '"'; ++at) {
    if (text[at] == '\\') ++at;
  }
  return at;
}

}  // namespace

JsonObjects SplitObjects(std::string_view body) {
  JsonObjects split;
  size_t depth = 0, begin = 0, values = 0;
  for (size_t at = 0; at < body.size(); ++at) {
    char c = body[at];
    if (depth == 0) {
      if (absl::ascii_isspace(c)) continue;
      if (c != '{') {
        split.rest = absl::InvalidArgumentError(
            absl::StrCat("expected a JSON object in the request body at byte ", at));
        return split;
      }
      begin = at;
    }
    // Protobuf accepts strings in single quotes, which would hide brackets from the limits below.
    if (c == '\'') {
      split.rest = absl::InvalidArgumentError(
          absl::StrCat("unexpected single quote in the request body at byte ", at));
      return split;
    }
    if (c == '"') at = EndOfString(body, at);
    if ((c == '{' || c == '[') && ++depth > kJsonDepthMax) {
      return {
          {},
          absl::ResourceExhaustedError(absl::StrCat(
              "the JSON in the request body is nested more than ", kJsonDepthMax, " levels deep"))};
    }
    if ((c == '{' || c == '[' || c == ',') && ++values > kJsonValuesMax) {
      return {{},
              absl::ResourceExhaustedError(
                  absl::StrCat("the request body has more than ", kJsonValuesMax, " JSON values"))};
    }
    if ((c == '}' || c == ']') && --depth == 0)
      split.objects.push_back(body.substr(begin, at + 1 - begin));
  }
  split.incomplete = depth > 0;
  if (split.incomplete) split.rest = absl::InvalidArgumentError("unexpected EOF");
  return split;
}

}  // namespace kvd::service
