// Assembles the requests of one connection from its bytes, with Boost.Beast's parser. No I/O.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "server/http/http_message.h"

namespace kvd::service {

class HttpRequestReader {
 public:
  enum class Progress {
    kNeedsInput,
    kExpectsContinue,  // as kNeedsInput, but the client waits for "100 Continue"; once per request
    kComplete,
  };

  // See HttpLimits::body_bytes_max.
  explicit HttpRequestReader(std::optional<size_t> body_bytes_max);
  ~HttpRequestReader();

  void Append(std::string_view bytes) { input_ += bytes; }
  // Parses the input up to the end of one request. INVALID_ARGUMENT: the request is malformed.
  // RESOURCE_EXHAUSTED: it exceeds a limit. The reader is unusable after an error.
  absl::StatusOr<Progress> Parse();
  // These require that Parse has returned kComplete. Take starts the next request.
  HttpFraming framing() const;
  HttpRequest Take();

  // For a body that is handled while it arrives. These require that the header is complete.
  HttpRequest Head() const;
  std::string path() const;
  // Removes the start of the body, and restarts its limit.
  void Consume(size_t bytes);
  // The part of the body that has arrived, if it is chunked; otherwise empty.
  std::string_view chunked_body() const;

  // Frees the incomplete request. The reader is unusable afterwards.
  void Discard();

  size_t unparsed_bytes() const { return input_.size(); }
  // The size of the body so far. Unset while the header is incomplete.
  std::optional<size_t> body_bytes() const;
  // The request's path, if Parse has failed because the body is too large.
  const std::optional<std::string>& oversized_path() const { return oversized_path_; }
  // An estimate of the memory that the incomplete request uses.
  size_t buffered_bytes() const;

 private:
  struct Message;

  absl::Status Feed();
  bool complete() const;

  const std::optional<size_t> body_bytes_max_;
  std::string input_;
  std::optional<std::string> oversized_path_;
  std::unique_ptr<Message> message_;
};

}  // namespace kvd::service
