// Sends the responses that one turn of a loop has for a client in one TCP segment. gRPC writes the
// response of each unary call by itself, and a segment costs both ends more than a small read does.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "proto/foundation/runtime/loop.h"

namespace kvd::service {

// Remembers the socket of a connection that was accepted. Thread-safe.
//
// Sockets are known by the peer's port alone, and are never forgotten. If a port is mistaken, the
// responses leave one by one, and another socket's bytes are held back for that time.
void NoteSocket(int fd);

// Lives on its loop, in a shared_ptr.
class ResponseBatch : public std::enable_shared_from_this<ResponseBatch> {
 public:
  explicit ResponseBatch(Loop* loop) : loop_(loop) {}

  // `send` writes one response, in a later task of the loop. `peer` is gRPC's name of the client,
  // which ends with ":PORT".
  void Add(const std::string& peer, Task send);
  // The caller is about to write a response itself. The first one of a turn leaves immediately,
  // and the others together.
  void NoteWrite(const std::string& peer);
  // Sends all now.
  void Flush();

 private:
  Loop* const loop_;
  std::map<std::string, std::vector<Task>> waiting_;  // by peer
  std::map<int, size_t> writes_;                      // of this turn, by socket
};

}  // namespace kvd::service
