#include "server/request/dispatcher.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/runtime/running_loop.h"
#include "proto/types/error.h"
#include "server/recipes/recipe_check.h"
#include "server/request/atomic_deletion.h"
#include "server/request/client_request.h"
#include "server/request/dispatch/multi_get_gathering.h"
#include "server/request/protocol/client_keys.h"
#include "server/request/protocol/client_ranges.h"
#include "server/request/protocol/request_keys.h"
#include "server/request/protocol/request_options.h"
#include "server/request/range_watch.h"

namespace kvd::service {

Dispatcher::Dispatcher(Loop* loop, Router* router, Forwarder* forwarder, Identity identity,
                       const DispatcherOptions& options)
    : context_{loop, router, std::move(identity), options,
               [this](const RequestPtr& request) { Dispatch(request); }},
      forwarding_(&context_, &routing_, &waiting_, forwarder) {}

Dispatcher::~Dispatcher() {
  context_.lifetime.End();
  recipes_.Stop();
  waiting_.EndTurns();
  writes_.Stop();
  leader_services_.Stop();
  // A live transaction would follow a refused step with another one, which cannot be routed now.
  waiting_.EndWaits();
}

served::Context Dispatcher::RecipeContext() {
  return {.loop = context_.loop,
          .execute =
              [this](RequestItem item, ItemCallback done) {
                Begin(std::move(item), ComesHome<ResponseItem>(context_.loop, std::move(done)),
                      /*trusted=*/true);
              },
          .watch = std::bind_front(WatchRange, context_.loop, this),
          .in_one_group =
              [router = context_.router](std::string_view a, std::string_view b) {
                return router->Find(a).group == router->Find(b).group;
              }};
}

absl::Status Dispatcher::Check(const RequestItem& item) const {
  const v1::RequestHeader* header = HeaderOf(item);
  if (header == nullptr) return UnsupportedError("request: the item is empty");
  ClusterId named(header->cluster_id());
  if (named && named != context_.identity.cluster)
    return WrongClusterError(context_.identity.cluster, named);
  size_t bytes = item.ByteSizeLong();
  if (bytes > kMessageBytesMax) return LimitError("request", kRequestBytesMax, bytes, "bytes");
  if (item.has_transaction_step() && !header->forwarded())
    return absl::InvalidArgumentError("transaction_step: only stores send it; use batch");
  if ((item.has_etcd_write() || item.has_etcd_read()) && !header->forwarded())
    return absl::InvalidArgumentError("etcd_write, etcd_read: only stores send them");
  // What a store passes on was checked there, or comes from an older one that lets more through.
  if (!header->forwarded()) {
    absl::Status options = CheckOptions(item);
    if (options.ok()) options = history_->CheckRequest(item);
    if (!options.ok()) return options;
  }
  return IsRecipe(item) ? served::CheckRecipe(item) : CheckRead(item);
}

void Dispatcher::Execute(RequestItem item, ItemCallback done) {
  KVD_CHECK_LOOP(context_.loop);
  Begin(std::move(item), ComesHome<ResponseItem>(context_.loop, std::move(done)),
        /*trusted=*/false);
}

void Dispatcher::Begin(RequestItem item, ItemCallback done, bool trusted) {
  absl::Status status = Check(item);
  if (!status.ok()) return routing_.Refuse(item, Route(), status, done);
  if (item.has_locate()) return Locate(item, done);
  if (!HeaderOf(item)->forwarded()) {
    if (served::RecipeService* recipes = recipes_.service();
        !trusted && recipes != nullptr && recipes->Concerns(item)) {
      // The service may add the store's own keys, but the client must not name them.
      status = KeepToClientsKeys(&item);
      if (status.ok()) return recipes->Intercept(std::move(item), std::move(done));
    }
    if (status.ok()) status = RewriteClientRequest(context_.loop, &item, &done, trusted);
    if (!status.ok()) return routing_.Refuse(item, Route(), status, done);
    if (HasEqualBounds(item.delete_range().range())) return DeleteNothing(item, done);
    if (item.delete_range().atomic())
      return DeleteAtomically(context_.loop, this, item, std::move(done));
  }
  std::shared_ptr<Pieces> pieces;
  if (item.has_get()) {
    ResponseItem out;
    if (reads_.AnswerAtOnce(item, &out, &pieces)) return done(std::move(out));
  }
  RequestPtr request = Request::Make(std::move(item), std::move(done));
  request->reverse = request->item.has_scan() && request->item.scan().reverse();
  if (const v1::RequestHeader& header = *HeaderOf(request->item); header.forwarded()) {
    request->hops = 0;
    request->meant = GroupId(header.group_id());
  }
  request->one_attempt = trusted && HeaderOf(request->item)->has_writer();
  request->pieces = std::move(pieces);
  request->pieces != nullptr ? waiting_.AwaitDisk(request, routing_.RouteOf(*request))
                             : Dispatch(request);
}

void Dispatcher::ExecuteEtcd(RequestItem item, ItemCallback done) {
  KVD_CHECK_LOOP(context_.loop);
  Dispatch(Request::Make(std::move(item), ComesHome<ResponseItem>(context_.loop, std::move(done))));
}

void Dispatcher::Dispatch(const RequestPtr& request) {
  KVD_CHECK_LOOP(context_.loop);
  if (request->waits != nullptr) request->waits->End(context_.loop->Now());
  Route route = routing_.RouteOf(*request);
  const bool recipe = IsRecipe(request->item);
  if (recipe && recipes_.service() == nullptr)
    return routing_.Refuse(request, Route(), absl::UnavailableError("the store is stopping"));
  if (!route.group) {
    return routing_.Refuse(
        request, route,
        absl::UnavailableError(absl::StrCat("this store does not know the owner of key ",
                                            Printable(request->key), " yet")));
  }
  if (GatherMultiGet(context_, request, route)) return;
  if (recipe && recipes_.ExecuteBeforeUpgrade(request, route)) return;
  // What was passed on to this store is for its replica, whether that leads or not.
  bool stays = HeaderOf(request->item)->forwarded();
  if (route.other_loop || (route.beside && stays)) return forwarding_.ToOtherLoop(request, route);
  bool of_leader = recipe || request->item.has_changes() || request->item.has_lease();
  bool read = IsRead(request->item) && !of_leader;
  bool lasts = !request->office || IsRead(request->item) ||
               (route.here != nullptr && Lasts(*request->office, *route.here));
  if (!lasts) {
    absl::Status over = NotLeaderError(route.group, StoreId(), "");
    return routing_.Refuse(request, route, over);
  }
  if (!read && route.here != nullptr &&
      waiting_.AwaitLeader(request, route.group, route.here->LeaderExpectedBy()))
    return;
  bool elsewhere = route.here == nullptr || (!read && !route.here->leads());
  if (elsewhere && forwarding_.CanForward(*request, route))
    return forwarding_.Forward(request, route);
  if (route.here == nullptr) {
    return routing_.Refuse(request, route, NotLeadingError(route, context_.identity.store));
  }
  if (read && (waiting_.AwaitTurn(request, route) || waiting_.AwaitRevision(request, route)))
    return;
  if (read) return reads_.ExecuteRead(request, route, /*read_index=*/false);
  if (recipe) return recipes_.ExecuteAtLeader(request, route);
  if (request->item.has_changes()) return leader_services_.AwaitChanges(request, route);
  if (request->item.has_lease()) return leader_services_.AskOfLeases(request, route);
  writes_.ExecuteWrite(request, route);
}

bool Dispatcher::Answer(GroupId group, const RequestItem& item, ResponseItem* out) {
  std::shared_ptr<Pieces> pieces;
  return reads_.AnswerFrom(context_.router->To(group), item, out, &pieces);
}

void Dispatcher::Prefetch(absl::Span<const std::string_view> keys) {
  if (keys.size() < 2) return;
  Route route = context_.router->Find(keys.front());
  if (route.here != nullptr) route.here->row_cache().Prefetch(keys);
}

void Dispatcher::DeleteNothing(const RequestItem& item, const ItemCallback& done) const {
  ResponseItem out;
  out.set_id(item.id());
  out.mutable_delete_range()->set_atomic(item.delete_range().atomic());
  routing_.FillHeader(MutableHeaderOf(&out), Route(), Timestamp());
  done(std::move(out));
}

void Dispatcher::Locate(const RequestItem& item, const ItemCallback& done) {
  constexpr size_t kUsual = 100;
  const v1::LocateRequest& request = item.locate();
  size_t most = request.limit() == 0 ? kUsual : request.limit();
  ResponseItem out;
  out.set_id(item.id());
  routing_.FillHeader(out.mutable_locate()->mutable_header(), Route(), Timestamp());
  for (const LocatedShard& located :
       context_.router->Locate(request.start(), request.end(), most)) {
    auto* shard = out.mutable_locate()->add_shards();
    shard->set_start(located.range.start);
    shard->set_end(located.range.end);
    shard->set_shard_id(located.shard.value());
    shard->set_epoch(located.epoch.value());
    shard->set_group_id(located.route.group.value());
    shard->set_leader_address(located.route.told_address());
  }
  if (request.stores()) {
    for (std::string& address : context_.router->StoreAddresses(kLocateStoresMax))
      out.mutable_locate()->add_store_addresses(std::move(address));
    *out.mutable_locate()->mutable_role() = role_;
  }
  done(std::move(out));
}

void Dispatcher::OnChanges(GroupId group) {
  leader_services_.OnChanges(group);
  const shard::DataGroup* here = context_.router->To(group).here;
  if (here == nullptr || !here->leads()) recipes_.service()->EndWaits(group);
}

void Dispatcher::OnShardsChanged() {
  leader_services_.OnShardsChanged();
  waiting_.ResumeHeld();
}

}  // namespace kvd::service
