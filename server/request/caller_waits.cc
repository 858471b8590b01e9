#include "server/request/caller_waits.h"

#include <utility>

namespace kvd::service {

void ReturnItems(Dispatcher* dispatcher, const std::string& queue, const v1::TakeResponse& taken) {
  for (const v1::QueueItem& item : taken.items()) {
    RequestItem request;
    request.mutable_finish()->set_name(queue);
    request.mutable_finish()->set_receipt(item.receipt());
    request.mutable_finish()->set_action(v1::FinishRequest::RETURN);
    dispatcher->Execute(std::move(request), [](const auto&) {});
  }
}

void CallerWaits::Execute(RequestItem request, ItemCallback done) {
  const v1::RequestHeader& header = *HeaderOf(request);
  v1::WaitOptions* options = MutableWaitOf(&request);
  if (!header.forwarded()) options->set_id(loop_->random().Next() | 1);
  if (gone_) options->set_ms(0);
  const uint64_t number = ++last_request_;
  waits_[number] = {options->id(), RoutingKey(request), request.acquire().lease_id(),
                    !header.forwarded() && header.writer().client_id() == 0, options->continues()};
  dispatcher_->Execute(std::move(request), [self = shared_from_this(), number,
                                            done = std::move(done)](ResponseItem response) {
    self->Respond(self->waits_.extract(number).mapped(), std::move(response), done);
  });
}

void CallerWaits::Withdraw() {
  gone_ = true;
  // A response may come immediately.
  for (const auto& [number, wait] : std::map(waits_)) {
    RequestItem request;
    request.mutable_withdraw()->set_name(wait.name);
    request.mutable_withdraw()->set_wait_id(wait.id);
    if (dispatcher_ != nullptr) dispatcher_->Execute(std::move(request), [](const auto&) {});
  }
}

void CallerWaits::Stop() {
  const bool gone = gone_;
  Withdraw();
  gone_ = gone;
  dispatcher_ = nullptr;
}

void CallerWaits::Respond(const Wait& wait, ResponseItem response, const ItemCallback& done) {
  if (!wait.anonymous || dispatcher_ == nullptr) return done(std::move(response));
  if (gone_) ReturnItems(dispatcher_, wait.name, response.take());
  const v1::AcquireResponse& place = response.acquire();
  const bool stays = !gone_ && (place.acquired() || wait.continues);
  if (place.number() == 0 || stays) return done(std::move(response));
  RequestItem request;
  request.mutable_release()->set_name(wait.name);
  request.mutable_release()->set_number(place.number());
  request.mutable_release()->set_version(place.version());
  request.mutable_release()->set_lease_id(wait.lease);
  dispatcher_->Execute(std::move(request), [response, done](const ResponseItem& left) mutable {
    if (!left.has_error()) {
      response.mutable_acquire()->clear_number();
      response.mutable_acquire()->clear_key();
      response.mutable_acquire()->clear_version();
    }
    done(std::move(response));
  });
}

}  // namespace kvd::service
