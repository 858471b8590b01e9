#include "server/http/http_message.h"

#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace kvd::service {
namespace {

const char* PhraseOf(int code) {
  switch (code) {
    case 200: return "OK";
    case 400: return "Bad Request";
    case 403: return "Forbidden";
    case 404: return "Not Found";
    case 503: return "Service Unavailable";
    default: return "Not OK";
  }
}

}  // namespace

bool IsWholeHead(std::string_view received) {
  return received.find("\r\n\r\n") != std::string_view::npos ||
         received.find("\n\n") != std::string_view::npos;
}

std::optional<HttpRequest> ParseHttpRequest(std::string_view received) {
  std::string line(received.substr(0, received.find_first_of("\r\n")));
  std::vector<std::string> words = absl::StrSplit(line, ' ');
  if (words.size() != 3 || words[0].empty() || !absl::StartsWith(words[2], "HTTP/1."))
    return std::nullopt;
  std::string target = words[1];
  // A proxy is asked for http://HOST/PATH.
  if (absl::StartsWith(target, "http://")) {
    size_t slash = target.find('/', 7);
    target = slash == std::string::npos ? "/" : target.substr(slash);
  }
  if (!absl::StartsWith(target, "/")) return std::nullopt;
  return HttpRequest{target.substr(0, target.find_first_of("?#")), words[0] == "HEAD"};
}

std::string FormatHttpResponse(const HttpResponse& response, bool head_only) {
  return absl::StrCat("HTTP/1.1 ", response.code, " ", PhraseOf(response.code),
                      "\r\nContent-Type: ", response.content_type,
                      "\r\nContent-Length: ", response.body.size(), "\r\nConnection: close\r\n\r\n",
                      head_only ? "" : response.body);
}

}  // namespace kvd::service
