// A field that most values of its struct leave at its default: held behind a pointer, so that it
// costs those no more than that.
#pragma once

#include <memory>
#include <utility>

namespace kvd::shard {

template <class T>
class Boxed {
 public:
  Boxed() = default;
  Boxed(T value) : value_(std::make_unique<T>(std::move(value))) {}  // NOLINT: as T itself would
  Boxed(const Boxed& other) : value_(other.value_ ? std::make_unique<T>(*other.value_) : nullptr) {}
  Boxed(Boxed&& other) noexcept = default;
  Boxed& operator=(Boxed other) noexcept {
    value_.swap(other.value_);
    return *this;
  }
  ~Boxed() = default;

  const T& operator*() const {
    static const T& none = *new T();
    return value_ ? *value_ : none;
  }
  const T* operator->() const { return &**this; }
  // Makes room for the value.
  T& operator*() {
    if (!value_) value_ = std::make_unique<T>();
    return *value_;
  }
  T* operator->() { return &**this; }

 private:
  std::unique_ptr<T> value_;
};

}  // namespace kvd::shard
