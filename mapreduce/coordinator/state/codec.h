// The encoding of the coordinator's records, commands and messages. Private to the module.
//
// A function Layout(io, value) lists the fields of a structure once, for an Encoder and a Decoder.
// io(fields...) encodes each field by its type:
//
//   bool, uint8_t   1 byte                 std::string             length, bytes
//   Timestamp       8 bytes                std::vector, std::map   count, items
//   other numbers   varint                 std::optional           present (1 B), [value]
//   structures      their Layout()
#pragma once

#include <concepts>
#include <map>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "mapreduce/coordinator/state/spec.h"
#include "mapreduce/coordinator/state/types.h"
#include "proto/foundation/encoding/codec.h"

namespace kvd::jobs {

inline constexpr uint8_t kRecordFormat = 1;

class Encoder {
 public:
  explicit Encoder(Writer* writer) : w_(*writer) {}

  void operator()(const auto&... fields) { (Put(fields), ...); }
  void Fixed64(uint64_t number) { w_.Fixed64(number); }
  void Varint(Timestamp time) { w_.Varint(time); }
  // One byte. The decoder accepts the values from `first` to `last`.
  template <class E>
  void Enum(E value, E /*first*/, E /*last*/) {
    w_.Byte(static_cast<uint8_t>(value));
  }
  // One byte, with the first flag in bit 0. The decoder rejects other bits.
  void Flags(auto... flags) {
    int byte = 0, bit = 0;
    ((byte |= flags << bit++), ...);
    w_.Byte(static_cast<uint8_t>(byte));
  }
  void List(const auto& items, auto layout) {
    w_.Varint(items.size());
    for (const auto& item : items) layout(item);
  }
  // The value alone, without the byte that says whether it is present.
  template <class T>
  void Value(const std::optional<T>& value) {
    value ? Put(*value) : Put(T());
  }
  // Whether optional fields follow at the end of the input.
  static bool Continues(bool has_more) { return has_more; }
  // The decoder rejects the input unless the condition holds.
  static void Require(bool /*condition*/) {}

 private:
  template <class T>
  void Put(const T& x) {
    if constexpr (std::is_same_v<T, bool> || std::is_same_v<T, uint8_t>) {
      w_.Byte(x);
    } else if constexpr (std::is_unsigned_v<T>) {
      w_.Varint(x);
    } else {
      Layout(*this, x);
    }
  }
  template <class Tag>
  void Put(const Number<Tag>& number) {
    w_.Varint(number);
  }
  template <class T>
  void Put(const std::vector<T>& items) {
    List(items, [this](const T& item) { Put(item); });
  }
  template <class T>
  void Put(const std::map<std::string, T>& items) {
    List(items, [this](const auto& item) { (*this)(item.first, item.second); });
  }
  template <class T>
  void Put(const std::optional<T>& value) {
    Put(value.has_value());
    if (value) Put(*value);
  }
  void Put(const int64_t& number) { w_.SignedVarint(number); }
  void Put(const Timestamp& time) { w_.Fixed64(time.value()); }
  void Put(const std::string& text) { w_.Bytes(text); }
  void Put(const JobSpec& spec) { EncodeSpec(w_, spec); }

  Writer& w_;
};

// The inverse of Encoder. Requires: containers are empty before they are decoded. Malformed input
// makes the reader fail.
class Decoder {
 public:
  explicit Decoder(Reader* reader) : r_(*reader) {}

  void operator()(auto&... fields) { (Take(fields), ...); }
  void Fixed64(uint64_t& number) { number = r_.Fixed64(); }
  void Varint(Timestamp& time) { time = r_.Id<Timestamp>(); }
  template <class E>
  void Enum(E& value, E first, E last) {
    value = static_cast<E>(r_.Byte());
    Require(value >= first && value <= last);
  }
  void Flags(auto&... flags) {
    int byte = r_.Byte();
    ((flags = (byte & 1) != 0, byte >>= 1), ...);
    Require(byte == 0);
  }
  void List(auto& items, auto layout) {
    for (uint64_t n = r_.Count(); n > 0 && r_.ok(); --n) layout(items.emplace_back());
  }
  void Value(auto& optional) { Take(optional.emplace()); }
  bool Continues(bool /*has_more*/) const { return !r_.rest().empty(); }
  void Require(bool condition) {
    if (!condition) r_.Fail();
  }

 private:
  template <class T>
  void Take(T& x) {
    if constexpr (std::is_same_v<T, bool> || std::is_same_v<T, uint8_t>) {
      x = static_cast<T>(r_.Byte());
    } else if constexpr (std::is_unsigned_v<T>) {
      x = static_cast<T>(r_.Varint());
    } else {
      Layout(*this, x);
    }
  }
  template <class Tag>
  void Take(Number<Tag>& number) {
    number = r_.Id<Number<Tag>>();
  }
  template <class T>
  void Take(std::vector<T>& items) {
    List(items, [this](T& item) { Take(item); });
  }
  template <class T>
  void Take(std::map<std::string, T>& items) {
    for (uint64_t n = r_.Count(); n > 0; --n) Take(items[std::string(r_.Bytes())]);
  }
  template <class T>
  void Take(std::optional<T>& value) {
    if (r_.Byte() != 0) Value(value);
  }
  void Take(int64_t& number) { number = r_.SignedVarint(); }
  void Take(Timestamp& time) { time = Timestamp(r_.Fixed64()); }
  void Take(std::string& text) { text = r_.Bytes(); }
  void Take(JobSpec& spec) { Require(DecodeSpec(r_, &spec)); }

  Reader& r_;
};

// Returns kRecordFormat, followed by the value.
std::string EncodeRecord(const auto& value) {
  std::string out;
  Writer w(&out);
  Encoder io(&w);
  io(kRecordFormat, value);
  return out;
}

// Returns nothing if the bytes are malformed or have another format.
template <class T>
std::optional<T> DecodeRecord(std::string_view bytes) {
  Reader r(bytes);
  Decoder io(&r);
  io.Require(r.Byte() == kRecordFormat);
  T value;
  io(value);
  if (!r.Done()) return std::nullopt;
  return value;
}

// T is `const U` for an Encoder, and U for a Decoder.
template <class T, class U>
concept Is = std::same_as<std::remove_const_t<T>, U>;

void Layout(auto& io, Is<KeyRange> auto& x) { io(x.start, x.end); }
void Layout(auto& io, Is<Slice> auto& x) { io(x.range, x.bytes); }
void Layout(auto& io, Is<Repeats> auto& x) { io(x.reruns, x.backups); }
void Layout(auto& io, Is<BadRecord> auto& x) { io(x.key, x.reason); }
void Layout(auto& io, Is<Crash> auto& x) { io(x.store, x.attempt, x.blamed, x.reason); }
void Layout(auto& io, Is<InputTable> auto& x) { io(x.start, x.prefix, x.descriptor); }
void Layout(auto& io, Is<Stage> auto& x) { io(x.scan, x.tasks, x.inputs, x.broadcasts); }
// A decoded graph is not validated.
void Layout(auto& io, Is<Graph> auto& x) { io(x.stages, x.program, x.columns, x.types); }

void Layout(auto& io, Is<Output> auto& x) {
  io(x.store, x.attempt);
  io.Fixed64(x.hash.high);
  io.Fixed64(x.hash.low);
  io(x.bytes, x.records, x.counters, x.skipped);
}

void Layout(auto& io, Is<JobLimits> auto& x) {
  io(x.memory_bytes, x.cpu_ms, x.spill_bytes, x.attempts, x.bad_records, x.deadline_ms,
     x.output_bytes, x.concurrency);
}

}  // namespace kvd::jobs
