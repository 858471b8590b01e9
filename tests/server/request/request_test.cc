// What is asked about a request before it is carried out, over all operations that the protocol
// has: a new one, or a new field, can't be forgotten.
#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <set>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/types/error.h"
#include "proto/types/own_keys.h"
#include "server/request/protocol/request_cost.h"
#include "server/request/protocol/request_keys.h"
#include "server/request/protocol/request_options.h"

namespace kvd::service {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::MethodDescriptor;
using google::protobuf::ServiceDescriptor;
using testing::HasSubstr;

// The field of an item's oneof `request` or `response` that is set.
template <class Item>
const FieldDescriptor* FieldOf(const Item& item) {
  return item.GetReflection()->GetOneofFieldDescriptor(item, Item::descriptor()->oneof_decl(0));
}
template <class Item>
Message* MessageOf(Item* item) {
  return item->GetReflection()->MutableMessage(item, FieldOf(*item));
}

// An item for each field of its oneof, but for the envelope of a damaged network, and for what only
// stores send.
template <class Item>
std::vector<Item> AllKinds() {
  std::vector<Item> all;
  const auto* oneof = Item::descriptor()->oneof_decl(0);
  for (int i = 0; i < oneof->field_count(); ++i) {
    if (oneof->field(i)->name() == "sealed") continue;
    if (oneof->field(i)->name() == "transaction_step") continue;
    if (oneof->field(i)->name() == "changes") continue;
    if (oneof->field(i)->name() == "withdraw") continue;
    if (oneof->field(i)->name().starts_with("etcd")) continue;
    Item& made = all.emplace_back();
    made.GetReflection()->MutableMessage(&made, oneof->field(i));
  }
  return all;
}

// Gives each field that is a key one of its own, however deep it lies. Conditions ask for a key
// that is missing, operations of a batch are increments.
void FillKeys(Message* message, std::set<std::string>* keys) {
  const auto* reflection = message->GetReflection();
  for (int i = 0; i < message->GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor* field = message->GetDescriptor()->field(i);
    bool nested = field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE;
    if (field->name() == "header") continue;
    if (nested && message->GetDescriptor()->name() == "BatchOperation" &&
        field->name() != "increment")
      continue;
    if (nested && field->is_repeated()) {
      for (int n = 0; n < 2; ++n) FillKeys(reflection->AddMessage(message, field), keys);
    } else if (nested) {
      FillKeys(reflection->MutableMessage(message, field), keys);
    } else if (field->name() == "absent") {
      reflection->SetBool(message, field, true);
    } else if (field->name() == "key" || field->name() == "start" || field->name() == "keys" ||
               field->name() == "name") {
      std::string key = absl::StrCat("k", keys->size());
      field->is_repeated() ? reflection->AddString(message, field, key)
                           : reflection->SetString(message, field, key);
      keys->insert(key);
    }
  }
}

// The method of the service that takes such a request.
const MethodDescriptor* MethodWith(const Descriptor* request) {
  const ServiceDescriptor* service = request->file()->FindServiceByName("Kv");
  for (int i = 0; i < service->method_count(); ++i) {
    if (service->method(i)->input_type() == request) return service->method(i);
  }
  return nullptr;
}

TEST(Operations, EachRequestOfTheProtocolHasARow) {
  std::vector<RequestItem> requests = AllKinds<RequestItem>();
  for (RequestItem& item : requests) {
    const FieldDescriptor* field = FieldOf(item);
    const KvOperation& row = kKvOperations.at(item.request_case());
    ASSERT_NE(row.name, nullptr) << field->name() << " has no row in proto/items/kv_operations.h";
    EXPECT_EQ(row.name, field->name());
    // A store executes these by other requests, which have the options and the ranges.
    if (IsRecipe(item)) continue;
    const Descriptor* request = field->message_type();
    bool has_options = request->FindFieldByName("read") != nullptr;
    // Locate tells what the store knows, however old that is; leases are in the leader's memory.
    bool without = item.has_locate() || item.has_lease();
    EXPECT_EQ(IsRead(item), has_options || without) << row.name;
    bool of_range = row.kind == KvKind::kReadsRange || row.kind == KvKind::kWritesRange;
    EXPECT_EQ(of_range, request->FindFieldByName("range") != nullptr) << row.name;
  }
  size_t rows = 0;
  for (const KvOperation& row : kKvOperations)
    rows += row.name != nullptr && row.kind != KvKind::kSteps && row.kind != KvKind::kWaits ? 1 : 0;
  // And etcd_write, which only stores send.
  EXPECT_EQ(rows, requests.size() + 1);
}

TEST(Operations, TheResponseIsTheOneOfTheServicesMethod) {
  for (RequestItem& item : AllKinds<RequestItem>()) {
    const MethodDescriptor* method = MethodWith(FieldOf(item)->message_type());
    ASSERT_NE(method, nullptr) << FieldOf(item)->name();
    int found = 0;
    for (const ResponseItem& response : AllKinds<ResponseItem>()) {
      if (!Answers(item, response)) continue;
      ++found;
      EXPECT_EQ(FieldOf(response)->message_type(), method->output_type()) << method->name();
    }
    EXPECT_EQ(found, 1) << method->name();
    ResponseItem error;
    SetError(absl::InternalError("none"), &error);
    EXPECT_FALSE(Answers(item, error));
  }
}

TEST(Operations, WhatIsNoneHasNoRow) {
  for (bool sealed : {false, true}) {
    RequestItem item;
    if (sealed) item.mutable_sealed();
    EXPECT_EQ(kKvOperations.at(item.request_case()).name, nullptr);
    EXPECT_EQ(HeaderOf(item), nullptr);
    EXPECT_EQ(MutableHeaderOf(&item), nullptr);
    EXPECT_EQ(RoutingKey(item), "");
    EXPECT_EQ(CostOf(item).requests, 1u);
    EXPECT_FALSE(ToCommand(&item).ok());
  }
}

TEST(Requests, EachHasAHeaderAndAKeyToGoBy) {
  for (RequestItem& item : AllKinds<RequestItem>()) {
    Message* request = MessageOf(&item);
    const FieldDescriptor* header = request->GetDescriptor()->FindFieldByName("header");
    EXPECT_EQ(MutableHeaderOf(&item), request->GetReflection()->MutableMessage(request, header));
    EXPECT_EQ(HeaderOf(item), MutableHeaderOf(&item));
    std::set<std::string> named = {OwnKeysStart()};  // where all leases are
    if (!item.has_lease()) FillKeys(request, &named);
    EXPECT_TRUE(named.contains(RoutingKey(item))) << item.ShortDebugString();
    EXPECT_TRUE(CheckRead(item).ok()) << item.ShortDebugString();
  }
  for (ResponseItem& item : AllKinds<ResponseItem>()) {
    EXPECT_NE(MutableHeaderOf(&item), nullptr) << FieldOf(item)->name();
    EXPECT_EQ(HeaderOf(item), MutableHeaderOf(&item));
  }
}

TEST(Requests, AScanGoesByTheEndAtWhichItBegins) {
  RequestItem item;
  item.mutable_scan()->mutable_range()->set_start("a");
  item.mutable_scan()->mutable_range()->set_end("z");
  EXPECT_EQ(RoutingKey(item), "a");
  item.mutable_scan()->set_reverse(true);
  EXPECT_EQ(RoutingKey(item), "z");
}

TEST(Requests, EveryKeyOfAWriteIsLookedForAndComesIntoItsCommand) {
  int writes = 0;
  for (RequestItem& item : AllKinds<RequestItem>()) {
    if (IsRead(item) || IsRecipe(item)) continue;
    ++writes;
    std::set<std::string> named;
    FillKeys(MessageOf(&item), &named);
    std::set<std::string> seen;
    ForEachKey(item, [&](const std::string& key) { seen.insert(key); });
    EXPECT_EQ(seen, named) << item.ShortDebugString();

    std::string name(FieldOf(item)->name());
    auto command = ToCommand(&item);
    ASSERT_TRUE(command.ok()) << name << ": " << command.status();
    std::set<std::string> commanded;
    for (const auto& condition : command->conditions) commanded.insert(condition.key);
    for (const auto& operation : command->operations) commanded.insert(operation.key);
    for (const auto& operation : command->otherwise) commanded.insert(operation.key);
    if (command->kind == shard::CommandKind::kDeleteRange) commanded.insert(command->range.start);
    EXPECT_EQ(commanded, named) << name;

    ResponseItem response;
    ToResponse(item, shard::CommandResult(), &response);
    EXPECT_TRUE(Answers(item, response)) << name;
  }
  EXPECT_GT(writes, 0);
}

TEST(Requests, LargeOnesCostMoreThanAPut) {
  for (RequestItem& item : AllKinds<RequestItem>()) {
    size_t usual =
        item.has_delete_range() ? 1 + kDeleteRangeKeysDefault / kDeletedKeysPerRequest : 1;
    EXPECT_EQ(CostOf(item).requests, usual) << FieldOf(item)->name();
    EXPECT_EQ(CostOf(item).bytes, MessageOf(&item)->ByteSizeLong());
  }
  RequestItem batch;
  for (size_t i = 0; i < 2 * kOperationsPerRequest; ++i) batch.mutable_batch()->add_otherwise();
  EXPECT_EQ(CostOf(batch).requests, 3u);
  EXPECT_EQ(CostOf(batch).bytes, batch.batch().ByteSizeLong());
  EXPECT_EQ(CostOf(batch.batch()).requests, 3u) << "as a unary call";
}

// A request of each kind that reads, with these options.
void ExpectOfReads(const v1::ReadOptions& options, std::string_view refused) {
  int reads = 0;
  for (RequestItem& item : AllKinds<RequestItem>()) {
    Message* request = MessageOf(&item);
    const FieldDescriptor* read = request->GetDescriptor()->FindFieldByName("read");
    if (read == nullptr) continue;
    ++reads;
    Message* own = request->GetReflection()->MutableMessage(request, read);
    own->CopyFrom(options);
    EXPECT_EQ(&ReadOptionsOf(item), own) << item.ShortDebugString();
    absl::Status status = CheckOptions(item);
    std::string_view message(status.message().data(), status.message().size());
    if (refused.empty()) {
      EXPECT_TRUE(status.ok()) << status << item.ShortDebugString();
    } else {
      EXPECT_TRUE(absl::IsInvalidArgument(status)) << item.ShortDebugString();
      EXPECT_EQ(ReasonOf(status), ErrorReason::kLimitExceeded);
      EXPECT_THAT(std::string(message), HasSubstr(std::string(refused)));
    }
  }
  EXPECT_GT(reads, 0);
}

TEST(Requests, AnOptionWithoutEffectIsRefused) {
  v1::ReadOptions now;
  now.set_mode(v1::ReadOptions::MODE_READ_INDEX);
  ExpectOfReads(now, "");
  now.set_timestamp(5);
  ExpectOfReads(now,
                "read.timestamp is 5, which has no effect unless read.consistency is SNAPSHOT");
  now.clear_timestamp();
  now.set_staleness_ms_max(7);
  ExpectOfReads(now, "read.staleness_ms_max is 7");

  v1::ReadOptions stale;
  stale.set_consistency(v1::ReadOptions::BOUNDED_STALE);
  stale.set_staleness_ms_max(7);
  ExpectOfReads(stale, "");
  stale.set_mode(v1::ReadOptions::MODE_LEASE);
  ExpectOfReads(stale, "read.mode is 1");
  stale.clear_mode();
  stale.set_timestamp(5);
  ExpectOfReads(stale, "read.timestamp is 5");

  v1::ReadOptions snapshot;
  snapshot.set_consistency(v1::ReadOptions::SNAPSHOT);
  snapshot.set_mode(v1::ReadOptions::MODE_LEASE);
  ExpectOfReads(snapshot, "");
  snapshot.set_timestamp(5);
  ExpectOfReads(snapshot, "read.mode is 1");
  snapshot.clear_mode();
  // As the C++ client resumes a scan that had begun with bounded staleness.
  snapshot.set_staleness_ms_max(7);
  ExpectOfReads(snapshot, "");
}

TEST(Requests, AWriterNeedsItsClientsId) {
  for (RequestItem& item : AllKinds<RequestItem>()) {
    if (IsRead(item)) continue;
    EXPECT_TRUE(CheckOptions(item).ok());
    v1::Writer* writer = MutableHeaderOf(&item)->mutable_writer();
    writer->set_token(9);
    EXPECT_TRUE(CheckOptions(item).ok()) << "orders the write behind what the client has seen";
    writer->set_sequence(3);
    EXPECT_THAT(std::string(CheckOptions(item).message()),
                HasSubstr("header.writer.sequence is 3, which has no effect without"));
    writer->set_client_id(4);
    EXPECT_TRUE(CheckOptions(item).ok());
  }
}

TEST(Requests, AProbeIsAPipelines) {
  v1::ScanRequest request;
  EXPECT_TRUE(CheckStreamOptions(request).ok());
  request.set_probe(true);
  EXPECT_TRUE(absl::IsInvalidArgument(CheckStreamOptions(request)));
}

// One that is sent is checked, whether or not the client says so.
TEST(Requests, AChecksumIsNeverIgnored) {
  for (bool said : {false, true}) {
    for (bool right : {false, true}) {
      RequestItem item;
      v1::PutRequest* put = item.mutable_put();
      put->set_key("k");
      put->set_value("v");
      put->set_has_crc32c(said);
      put->set_crc32c(ValueChecksum("k", "v") + (right ? 0 : 1));
      EXPECT_EQ(ToCommand(&item).ok(), right) << said;
    }
  }
}

}  // namespace
}  // namespace kvd::service
