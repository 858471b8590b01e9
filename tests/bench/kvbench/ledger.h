// The writes of the endurance benchmark, and the check of a value against the acknowledged ones.
// Write n, from 1, goes to slot n modulo the number of slots. Thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <cstring>
#include <string>
#include <vector>

namespace kvd::bench {

class Ledger {
 public:
  static constexpr size_t kValueBytes = 1024;

  explicit Ledger(uint64_t slots) : acknowledged_(slots) {}

  uint64_t slots() const { return acknowledged_.size(); }
  // Keys of consecutive slots are in random order.
  static std::string KeyOf(uint64_t slot) { return "endurance/" + std::to_string(Mix(slot)); }
  // Incompressible, and begins with the number of the write.
  static std::string ValueOf(uint64_t write) {
    std::string value(kValueBytes, 0);
    for (size_t at = 0; at < kValueBytes; at += sizeof(write)) {
      uint64_t word = at == 0 ? write : Mix(write * kValueBytes + at);
      std::memcpy(&value[at], &word, sizeof(word));
    }
    return value;
  }
  // The write that produced the value; 0 if there is none.
  static uint64_t WriteOf(const std::string& value) {
    uint64_t write = 0;
    std::memcpy(&write, value.data(), std::min(value.size(), sizeof(write)));
    return value == ValueOf(write) ? write : 0;
  }

  void Acknowledge(uint64_t write) { acknowledged_[write % slots()] = write; }
  // 0: none.
  uint64_t LastAcknowledged(uint64_t slot) const { return acknowledged_[slot]; }

 private:
  // A bijection.
  static uint64_t Mix(uint64_t x) {
    x = (x ^ (x >> 31)) * 0x9e3779b97f4a7c15;
    x = (x ^ (x >> 29)) * 0xd6e8feb86659fd93;
    return x ^ (x >> 32);
  }

  std::vector<std::atomic<uint64_t>> acknowledged_;
};

}  // namespace kvd::bench
