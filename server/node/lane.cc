#include "server/node/lane.h"

#include <utility>

#include "proto/foundation/runtime/running_loop.h"
#include "proto/types/error.h"

namespace kvd::node {

Lane::Lane(size_t number, const Surroundings& surroundings, service::Forwarder* forwarder)
    : loop_(surroundings.host->loop(number)),
      host_(surroundings.host),
      copy_(loop_ == surroundings.store_loop ? nullptr : std::make_unique<client::Routing>()),
      router_(loop_, host_, surroundings.groups, copy_ ? copy_.get() : surroundings.routing,
              surroundings.identity.store, surroundings.identity.address),
      dispatcher_(std::make_unique<service::Dispatcher>(
          loop_, &router_, forwarder, surroundings.identity, surroundings.options)) {
  dispatcher_->set_loop_switch(this);
}

void Lane::Connect(const std::vector<std::unique_ptr<Lane>>& lanes) {
  others_.resize(lanes.size());
  for (size_t i = 0; i < lanes.size(); ++i) {
    if (lanes[i].get() == this) continue;
    others_[i] = {lanes[i].get(), std::make_unique<LoopMail>(loop_, lanes[i]->loop())};
  }
}

void Lane::Carry(GroupId group, service::RequestItem item, service::ItemCallback done) {
  Other& other = others_[host_->IndexOf(group)];
  size_t here = 0;
  while (others_[here].lane != nullptr) ++here;
  other.mail->Send(
      [there = other.lane, here, item = std::move(item), done = std::move(done)]() mutable {
        // The answer goes back the same way.
        auto answer = [mail = there->others_[here].mail.get(),
                       done = std::move(done)](service::ResponseItem out) {
          mail->Send([done, out = std::move(out)]() mutable { done(std::move(out)); });
        };
        if (there->dispatcher_ != nullptr)
          return there->dispatcher_->Execute(std::move(item), std::move(answer));
        service::ResponseItem out;
        service::SetError(absl::UnavailableError("the store is stopping"), &out);
        answer(std::move(out));
      });
}

bool Lane::Answer(GroupId group, const service::RequestItem& item, service::ResponseItem* out) {
  Lane& there = *others_[host_->IndexOf(group)].lane;
  if (!there.loop_->TryHold()) return false;
  RunsLoop in_its_place(there.loop_);
  bool answered = there.dispatcher_ != nullptr && there.dispatcher_->Answer(group, item, out);
  there.loop_->Release();
  return answered;
}

}  // namespace kvd::node
