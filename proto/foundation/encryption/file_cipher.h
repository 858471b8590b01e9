// Encrypts the bytes of one file with AES-256-CTR, at any offset. Thread-safe.
//
//   file = number of the data key (4 B) salt (28 B) encrypted bytes
//
// The file's key is the HMAC-SHA256 of this header under the data key. A damaged header gives wrong
// bytes, which the checksums within the file show.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace kvd {

using Key256 = std::array<uint8_t, 32>;

// Turns encryption on for all files of this process; the last key is for new ones. To be called
// before any of them is opened.
void UseDataKeys(std::vector<Key256> keys);
bool EncryptsFiles();

// Requires: EncryptsFiles().
class FileCipher {
 public:
  static constexpr size_t kHeaderBytes = 32;
  static std::string NewHeader();

  explicit FileCipher(std::string_view header);
  // Encrypts or decrypts in place. `offset` counts from the beginning of the header.
  void Apply(uint64_t offset, char* data, size_t size) const;

 private:
  Key256 key_{};
};

}  // namespace kvd
