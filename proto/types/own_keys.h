// The end of the key space, which stores keep for themselves: no range of a client's reaches into
// it, and no client reads or writes there. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace kvd {

// Such keys begin with so many bytes of 0xff. What a client has there, as the greatest of its own
// keys, is shorter.
inline constexpr size_t kOwnMarkBytes = 64;

inline const std::string& OwnKeysStart() {
  static const std::string start(kOwnMarkBytes, '\xff');
  return start;
}

inline bool IsOwnKey(std::string_view key) {
  return key.size() >= kOwnMarkBytes && key >= OwnKeysStart();
}

// Where a client's range ends that is to end there; empty: it is to have all keys.
inline const std::string& ClientsEnd(const std::string& end) {
  return end.empty() || IsOwnKey(end) ? OwnKeysStart() : end;
}

}  // namespace kvd
