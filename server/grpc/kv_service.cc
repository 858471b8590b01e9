#include "server/grpc/kv_service.h"

#include <spdlog/spdlog.h>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/items/items.h"
#include "proto/items/request_id.h"
#include "proto/types/error.h"
#include "server/request/caller_waits.h"
#include "server/request/txn.h"

namespace kvd::service {

void PipelineForwarder::Forward(const std::string& address, RequestItem item,
                                std::function<void(absl::StatusOr<ResponseItem>)> done) {
  // A locate is a probe, which must not queue behind requests either.
  client::GrpcNetwork* network =
      item.has_transaction_step() || item.has_locate() ? steps_ : network_;
  const Duration timeout = std::chrono::seconds(10) + milliseconds(WaitOf(item).ms());
  network->Call(address, std::move(item), timeout, std::move(done));
}

// The parts of a request that the log of slow requests needs.
struct KvService::Trace {
  Trace(const Origin& from, const RequestItem& item, storage::WriterId writer)
      : origin(from),
        operation(item.request_case()),
        id(writer),
        key(item.has_scan() ? item.scan().range().start() : RoutingKey(item)) {
    if (item.has_scan()) end = admission::KeyStart(item.scan().range().end());
    if (item.has_delete_range()) end = admission::KeyStart(item.delete_range().range().end());
  }

  Origin origin;
  RequestItem::RequestCase operation;
  storage::WriterId id;
  admission::KeyStart key;
  admission::KeyStart end;
};

void KvService::Refuse(const RequestItem& item, const absl::Status& status,
                       const ItemCallback& done) {
  metrics_->Observe(item.request_case(), static_cast<int>(status.code()), 0);
  done(ErrorItem(status));
}

void KvService::ExecuteDeleteAll(const Origin& origin, RequestItem item, ItemCallback done) {
  const Peer& peer = *origin.peer;
  item.mutable_delete_range()->mutable_range();
  auto decided = [this, origin, item = std::move(item),
                  done = std::move(done)](const absl::Status& allowed) {
    allowed.ok() ? Execute(origin, RequestItem(item), done) : Refuse(item, allowed, done);
  };
  delete_all_guard_(absl::StrCat("user=", Printable(peer.name), " from=", peer.address),
                    Posted(loop_, std::move(decided)));
}

void KvService::Execute(const Origin& origin, RequestItem&& item, ItemCallback done) {
  if (stopped_) return done(ErrorItem(absl::UnavailableError("the store is stopping")));
  if (item.has_delete_range() && !item.delete_range().has_range() && delete_all_guard_ &&
      !item.delete_range().header().forwarded())
    return ExecuteDeleteAll(origin, std::move(item), std::move(done));
  RequestItem::RequestCase operation = item.request_case();
  auto start = loop_->Now();
  bool token_only = item.get().token_only();
  v1::RequestHeader* header = MutableHeaderOf(&item);
  const v1::Writer& writer = header != nullptr ? header->writer() : v1::Writer::default_instance();
  storage::WriterId id{ClientId(writer.client_id()), Sequence(writer.sequence())};
  if (id && spdlog::should_log(spdlog::level::debug)) {
    spdlog::debug("received request={} attempt={} operation={}", RequestId(id.client, id.sequence),
                  writer.attempt(),
                  kKvOperations[operation].name != nullptr ? kKvOperations[operation].name : "-");
  }
  bool forwarded = header != nullptr && header->forwarded();
  if (header != nullptr) header->set_owner(origin.connection->owner->id);
  Trace trace(origin, item, id);
  const bool waits = WaitOf(item).ms() != 0;
  auto respond = [this, trace, token_only, forwarded, waits, start,
                  done = std::move(done)](ResponseItem out) {
    Duration took = loop_->Now() - start;
    // A wait that the caller has asked for is no latency.
    if (waits) took -= std::min<Duration>(took, std::chrono::microseconds(out.timing().locks_us()));
    metrics_->Observe(trace.operation, out.has_error() ? out.error().code() : 0,
                      std::chrono::duration<double>(took).count(), forwarded);
    took += trace.origin.queued;
    if (requests_.slow_log().IsSlow(took)) LogSlow(trace, took, out);
    if (!forwarded) out.clear_timing();
    if (token_only && out.has_get()) {
      out.mutable_get()->clear_found();
      out.mutable_get()->clear_version();
      out.mutable_get()->clear_ttl_ms();
    }
    done(std::move(out));
  };
  if (waits) return ExecuteWaiting(origin, std::move(item), std::move(respond));
  dispatcher_->Execute(std::move(item), std::move(respond));
}

void KvService::ExecuteWaiting(const Origin& origin, RequestItem item, ItemCallback done) {
  constexpr size_t kWaitBytes = 4 << 10;
  const size_t bytes = kWaitBytes + item.ByteSizeLong();
  auto memory = std::make_shared<admission::Ticket>(origin.connection->shared_from_this());
  if (absl::Status fits = memory->CheckBuffers(bytes); !fits.ok()) return done(ErrorItem(fits));
  memory->AddBuffers(bytes);
  if (origin.peer->rights != nullptr)
    done = RecheckedAfterWait(*origin.peer, item, std::move(done));
  std::shared_ptr<CallerWaits>& waits = origin.peer->waits;
  if (waits == nullptr) {
    waits = std::make_shared<CallerWaits>(loop_, dispatcher_);
    // This keeps the list proportional to the open calls.
    if (callers_.size() == callers_.capacity())
      std::erase_if(callers_, [](const auto& caller) { return caller.expired(); });
    callers_.push_back(waits);
    if (origin.peer->gone) waits->Withdraw();
  }
  waits->Execute(std::move(item), [memory, done = std::move(done)](ResponseItem response) mutable {
    memory.reset();
    done(std::move(response));
  });
}

ItemCallback KvService::RecheckedAfterWait(Peer peer, RequestItem item, ItemCallback done) {
  return [this, peer = std::move(peer), item = std::move(item),
          done = std::move(done)](ResponseItem response) mutable {
    if (stopped_ || response.has_error() || !gate_->Outdated(peer))
      return done(std::move(response));
    const absl::Status allowed = WithOperation(item, [&](auto operation) {
      return gate_->Recheck(&peer, acl::NeedOf(operation.RequestOf(item)));
    });
    if (allowed.ok()) return done(std::move(response));
    // If the permissions are only unknown, the caller's retry gets the same items.
    if (!absl::IsUnavailable(allowed)) ReturnItems(dispatcher_, RoutingKey(item), response.take());
    ResponseItem refusal = ErrorItem(allowed);
    refusal.set_id(response.id());
    done(std::move(refusal));
  };
}

void KvService::Stop() {
  stopped_ = true;
  limit_timer_.Stop();
  watches_->FailPending(absl::UnavailableError("the store is stopping"));
  for (const auto& caller : std::exchange(callers_, {})) {
    if (auto waits = caller.lock()) waits->Stop();
  }
}

void KvService::ExecuteFor(Peer* peer, const Origin& origin, RequestItem&& item,
                           ItemCallback done) {
  auto request_of = [](RequestItem* of) {
    return WithOperation(
        *of, [of](auto operation) -> Gate::Message* { return operation.MutableRequestOf(of); });
  };
  // The dispatcher refuses an item without a request.
  Gate::Message* request = gate_ != nullptr ? request_of(&item) : nullptr;
  std::optional<absl::Status> verdict =
      request != nullptr ? gate_->Check(peer, request) : absl::OkStatus();
  if (verdict && verdict->ok()) return Execute(origin, std::move(item), std::move(done));
  auto kept = std::make_shared<RequestItem>(std::move(item));
  auto decided = [this, origin, kept, done = std::move(done)](const absl::Status& allowed) {
    allowed.ok() ? Execute(origin, std::move(*kept), done) : Refuse(*kept, allowed, done);
  };
  verdict ? decided(*verdict) : gate_->LookUp(peer, *request_of(kept.get()), decided);
}

void KvService::LogSlow(const Trace& trace, Duration took, const ResponseItem& response) {
  const KvOperation& row = kKvOperations[trace.operation];
  if (row.name == nullptr || row.kind == KvKind::kWaits) return;
  admission::SlowRequest slow{
      row.name, trace.key, trace.end, took, {trace.origin.queued}, ErrorOf(response).code()};
  slow.waits.Add(response.timing());
  if (const v1::ResponseHeader* header = HeaderOf(response)) {
    slow.group = header->group_id();
    slow.store = header->store_id();
  }
  if (trace.id) slow.id = RequestId(trace.id.client, trace.id.sequence);
  requests_.slow_log().Add(*trace.origin.connection, slow);
}

template <class Operation>
void KvService::ServeItem(UnaryServer<KvMethods> server, UnaryServer<KvMethods>::Accept accept) {
  using Request = typename Operation::Request;
  using Response = typename Operation::Response;
  static constexpr bool kRepeatable = Operation::kKind == KvKind::kReadsValues;
  auto handle = [this](const Peer& peer, Request* request, Answer<Response> answer) {
    RequestItem item;
    kRepeatable ? Operation::MutableRequestOf(&item)->CopyFrom(*request)
                : Operation::MutableRequestOf(&item)->Swap(request);
    Origin origin{&peer, &peer.ticket->connection(), peer.ticket->waits().queue};
    Execute(origin, std::move(item), [this, &peer, answer = std::move(answer)](ResponseItem out) {
      absl::Status status = ErrorOf(out);
      // Else the client would get an empty response, as if the key were missing.
      if (status.ok() && !Operation::HasResponse(out))
        status = OutcomeUnknownError("the response type does not match the request");
      if (!stopped_) batch_->NoteWrite(peer.address);
      answer(status, Operation::MutableResponseOf(&out));
    });
  };
  server.options.repeatable = kRepeatable;
  server.options.waits = requires(const Request& request) { request.wait(); };
  // gRPC searches all acceptors at each event, and the SDKs send these requests in pipelines.
  if (kv::RecipeRequest<Request>) server.options.ahead = 1;
  server.Serve(accept, HandlerOf<Request, Response>(std::move(handle)));
}

void KvService::Txn(const Peer& peer, v1::TxnRequest* request, Answer<v1::TxnResponse> answer) {
  request->mutable_header()->set_owner(peer.ticket->owner().id);
  admission::KeyStart key(request->success().empty() ? "" : request->success(0).key());
  RunTxn(dispatcher_, request, &peer.ticket->waits(),
         [this, ticket = peer.ticket, key, start = loop_->Now(), answer = std::move(answer)](
             const absl::Status& status, v1::TxnResponse* response) {
           Duration took = loop_->Now() - start + ticket->waits().queue;
           if (requests_.slow_log().IsSlow(took))
             requests_.slow_log().Add(ticket->connection(),
                                      {"txn", key, {}, took, ticket->waits(), status.code()});
           answer(status, response);
         });
}

void KvService::Start(grpc::ServerCompletionQueue* queue, Gate* gate) {
  queue_ = queue;
  gate_ = gate;
  if (round_trips_) {
    auto limit_requests = [this] { requests_.set_requests_max(RequestsMax(round_trips_())); };
    limit_timer_.Start(loop_, std::chrono::seconds(1), limit_requests);
    limit_requests();
  }
  dispatcher_->set_requests(requests_.shared_from_this());
  UnaryServer<KvMethods> server{&service_, queue, {.stopped = &stopped_, .gate = gate, .ahead = 4}};
#define KVD_ROUTE_PIPELINE(server, Method, Request, Response) \
  ServeItem<kv::Method>(server, KVD_ACCEPT(server, Method));
  KVD_SERVE_KV(server)
#undef KVD_ROUTE_PIPELINE
  AcceptPipeline();
  AcceptScan();
  AcceptWatch();
  AcceptMultiWatch();
}

}  // namespace kvd::service
