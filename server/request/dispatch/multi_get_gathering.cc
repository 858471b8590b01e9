#include "server/request/dispatch/multi_get_gathering.h"

#include <algorithm>
#include <limits>
#include <map>
#include <memory>

#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/base/limits.h"
#include "server/request/protocol/request_keys.h"
#include "server/request/protocol/translate.h"

namespace kvd::service {
namespace {

class MultiGetGathering : public std::enable_shared_from_this<MultiGetGathering> {
 public:
  MultiGetGathering(const DispatchContext* context, RequestPtr request)
      : context_(*context), request_(std::move(request)) {
    answers_.resize(static_cast<size_t>(request_->item.multi_get().keys_size()));
  }

  // Keys by their places in the request.
  void Add(GroupId group, int place) { parts_[group].places.push_back(place); }

  void Start() {
    std::vector<Part*> all;
    for (auto& [group, part] : parts_) all.push_back(&part);
    Ask(all, request_->item.multi_get().read());
  }

 private:
  struct Part {
    std::vector<int> places;
    Timestamp at;
  };

  void Ask(const std::vector<Part*>& parts, const v1::ReadOptions& read) {
    waits_ = parts.size();
    const v1::MultiGetRequest& whole = request_->item.multi_get();
    for (Part* part : parts) {
      RequestItem item;
      auto* get = item.mutable_multi_get();
      *get->mutable_header() = whole.header();
      *get->mutable_read() = read;
      get->set_tell_unchanged(whole.tell_unchanged() && !gathers_again_);
      for (int place : part->places) {
        get->add_keys(whole.keys(place));
        bool turn = !gathers_again_ && whole.keys(place) == whole.turn_key();
        if (!turn) continue;
        get->set_turn_key(whole.turn_key());
        get->set_tried_ms(whole.tried_ms());
      }
      auto asked = std::make_shared<Request>();
      asked->key = RoutingKey(item);
      asked->item = std::move(item);
      asked->hops = request_->hops - 1;
      asked->done = [self = shared_from_this(), part](ResponseItem out) {
        self->OnAnswer(part, std::move(out));
      };
      context_.dispatch(asked);
    }
  }

  void OnAnswer(Part* part, ResponseItem out) {
    bool whole = static_cast<size_t>(out.multi_get().items_size()) == part->places.size();
    if (!out.has_error() && !whole)
      SetError(absl::InternalError("a store's response does not match the requested keys"), &out);
    if (out.has_error()) {
      // The client named no timestamp: its history is not what was lacking.
      bool too_slow = gathers_again_ && absl::IsOutOfRange(ErrorOf(out));
      if (too_slow)
        SetError(
            absl::UnavailableError("the read took longer than the history retention; try again"),
            &out);
      if (!failed_.has_error()) failed_ = std::move(out);
    } else {
      auto* items = out.mutable_multi_get()->mutable_items();
      part->at = Timestamp(out.multi_get().read_timestamp());
      if (!gathers_again_) unchanged_us_ = std::min(unchanged_us_, out.multi_get().unchanged_us());
      for (size_t i = 0; i < part->places.size(); ++i) {
        auto& answer = answers_[static_cast<size_t>(part->places[i])];
        auto& item = (*items)[static_cast<int>(i)];
        bool same = answer.version().version() == item.version().version();
        if (gathers_again_ && !same) unchanged_us_ = 0;
        answer.Swap(&item);
      }
      header_ = out.multi_get().header();
      in_turn_ = in_turn_ || out.multi_get().in_turn();
    }
    if (--waits_ == 0) Gathered();
  }

  // Whether every group that answered as of a later timestamp had the same versions at `at`. A
  // missing key may have been deleted since.
  bool HoldsAt(Timestamp at) const {
    for (const auto& [group, part] : parts_) {
      if (part.at == at) continue;
      for (int place : part.places) {
        const auto& answer = answers_[static_cast<size_t>(place)];
        if (!answer.found() || Timestamp(answer.version().version()) > at) return false;
      }
    }
    return true;
  }

  void Gathered() {
    if (failed_.has_error()) return Finish(std::move(failed_));
    Timestamp lowest = kTimestampMax;
    Timestamp at;
    for (const auto& [group, part] : parts_) {
      lowest = std::min(lowest, part.at);
      at = std::max(at, part.at);
    }
    // Raising a group's clock needs its leader, which a stale read avoids where it can.
    bool stale = request_->item.multi_get().read().consistency() == v1::ReadOptions::BOUNDED_STALE;
    if (stale && HoldsAt(lowest)) at = lowest;
    std::vector<Part*> behind;
    for (auto& [group, part] : parts_) {
      if (part.at < at) behind.push_back(&part);
    }
    if (!behind.empty()) {
      KVD_FAULT_POINT(kGathersAgain);
      gathers_again_ = true;
      v1::ReadOptions read = request_->item.multi_get().read();
      read.set_consistency(v1::ReadOptions::SNAPSHOT);
      read.set_timestamp(at.value());
      read.clear_staleness_ms_max();
      return Ask(behind, read);
    }
    ResponseItem out;
    auto* response = out.mutable_multi_get();
    *response->mutable_header() = header_;
    response->mutable_header()->set_token(at.value());
    response->set_read_timestamp(at.value());
    response->set_in_turn(in_turn_);
    if (request_->item.multi_get().tell_unchanged()) response->set_unchanged_us(unchanged_us_);
    size_t bytes = 0;
    for (auto& answer : answers_) {
      bytes += answer.version().value().size();
      response->add_items()->Swap(&answer);
    }
    if (bytes > kRequestBytesMax) {
      SetError(LimitError("response (ask for fewer keys)", kRequestBytesMax, bytes, "bytes"), &out);
    }
    Finish(std::move(out));
  }

  void Finish(ResponseItem out) {
    out.set_id(request_->item.id());
    request_->done(std::move(out));
  }

  const DispatchContext& context_;
  const RequestPtr request_;
  std::map<GroupId, Part> parts_;
  std::vector<v1::MultiGetResponse::Item> answers_;
  v1::ResponseHeader header_;
  ResponseItem failed_;
  size_t waits_ = 0;
  bool in_turn_ = false;
  uint64_t unchanged_us_ = std::numeric_limits<uint64_t>::max();
  bool gathers_again_ = false;  // at the timestamp of the group that is ahead
};

}  // namespace

bool GatherMultiGet(const DispatchContext& context, const RequestPtr& request, const Route& route) {
  if (!request->item.has_multi_get() || request->hops == 0) return false;
  const auto& keys = request->item.multi_get().keys();
  std::vector<GroupId> groups;
  bool several = false;
  for (const std::string& key : keys) {
    groups.push_back(context.router->Find(key).group);
    several = several || groups.back() != route.group;
  }
  if (!several) return false;
  auto gathering = std::make_shared<MultiGetGathering>(&context, request);
  for (int i = 0; i < keys.size(); ++i) gathering->Add(groups[static_cast<size_t>(i)], i);
  gathering->Start();
  return true;
}

}  // namespace kvd::service
