// The lifetime of an object whose callbacks may arrive after it has been destroyed or stopped.
// The owner's loop ends the lifetime and calls the callbacks; any thread may copy or destroy them.
#pragma once

#include <memory>
#include <utility>

namespace kvd {

class Lifetime {
 public:
  template <class Callback>
  class Bound;

  // For a callback that must also act after the end, for example to fail its request.
  class Observer {
   public:
    bool expired() const { return token_.expired(); }
    // Returns a callback that does nothing once the lifetime has ended.
    template <class Callback>
    Bound<Callback> Bind(Callback callback) const {
      return Bound<Callback>(*this, std::move(callback));
    }

   private:
    friend class Lifetime;
    explicit Observer(std::weak_ptr<bool> token) : token_(std::move(token)) {}

    std::weak_ptr<bool> token_;
  };

  template <class Callback>
  class Bound {
   public:
    Bound(Observer lifetime, Callback callback)
        : lifetime_(std::move(lifetime)), callback_(std::move(callback)) {}

    template <class... Arguments>
    void operator()(Arguments&&... arguments) const {
      if (!lifetime_.expired()) callback_(std::forward<Arguments>(arguments)...);
    }

   private:
    Observer lifetime_;
    mutable Callback callback_;
  };

  Lifetime() = default;
  Lifetime(const Lifetime&) = delete;
  Lifetime& operator=(const Lifetime&) = delete;

  bool ended() const { return token_ == nullptr; }
  // Ends the lifetime before its destruction. A destructor calls it first if other members may call
  // back while they are destroyed.
  void End() { token_.reset(); }
  // Ends the lifetime for all present callbacks, and begins a new one.
  void Renew() { token_ = std::make_shared<bool>(); }

  Observer Observe() const { return Observer(token_); }
  // Returns a callback that does nothing once the lifetime has ended.
  template <class Callback>
  Bound<Callback> Bind(Callback callback) const {
    return Bound<Callback>(Observe(), std::move(callback));
  }

 private:
  std::shared_ptr<bool> token_ = std::make_shared<bool>();
};

}  // namespace kvd
