// Every key that an ordinary user can put into a request is checked.
#include "server/auth/need.h"

#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <set>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvd/methods.h"
#include "kvd/v1/kv.pb.h"

namespace kvd::acl {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using Path = std::vector<const FieldDescriptor*>;

constexpr char kMarker[] = "marker";

// Appends the paths from `type` to all fields of type `bytes`.
void FindBytes(const Descriptor* type, const Path& path, std::vector<Path>* found) {
  for (int i = 0; i < type->field_count(); ++i) {
    const FieldDescriptor* field = type->field(i);
    if (std::ranges::count(path, field) != 0) continue;
    Path longer = path;
    longer.push_back(field);
    if (field->type() == FieldDescriptor::TYPE_BYTES) found->push_back(longer);
    if (field->message_type() != nullptr) FindBytes(field->message_type(), longer, found);
  }
}

std::unique_ptr<Message> WithMarker(const Descriptor* type, const Path& path) {
  std::unique_ptr<Message> request(
      google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New());
  Message* at = request.get();
  for (const FieldDescriptor* field : path) {
    const auto* reflection = at->GetReflection();
    if (field != path.back()) {
      at = field->is_repeated() ? reflection->AddMessage(at, field)
                                : reflection->MutableMessage(at, field);
    } else if (field->is_repeated()) {
      reflection->AddString(at, field, kMarker);
    } else {
      reflection->SetString(at, field, kMarker);
    }
  }
  return request;
}

bool IsChecked(const Message& request) {
  Need need = NeedOf(request);
  return need.level != Level::kUser || std::ranges::any_of(need.uses, [](const Use& use) {
           return use.start.starts_with(kMarker) || use.end == kMarker;
         });
}

TEST(NeedTest, EachBytesFieldIsCheckedOrListed) {
  // A new field belongs here only if it gives no access to stored data.
  const std::set<std::string> expected = {
      "ChangePasswordRequest.old_password",
      "ChangePasswordRequest.new_password",
      "AppendRequest.suffix",
      "BatchOperation.Append.suffix",
      "BatchOperation.OrderedPut.value",
      "BatchOperation.Put.value",
      "Condition.value_equals",
      "PutRequest.value",
      "AcquireRequest.owner",
      "PushRequest.value",
      "TakeRequest.owner",
      "RetryOptions.dead_letter",  // checked by the gate, for the items that move there
      "PlannedRead.key",           // the client's own results, for which nothing is read
      "PlannedRead.end",
      "PlannedRead.Row.key",
      "PlannedRead.Row.value",
      "Query.Parameter.text",
      "LocateRequest.start",
      "LocateRequest.end",          // the shard map is visible to all users
      "StageBlocksRequest.blocks",  // checked against the ranges of its change
      "WatchRequest.resume",        // a position within the checked range
  };
  std::set<std::string> unchecked;
  const auto* pool = v1::GetRequest::descriptor()->file()->pool();
  for (const char* name : {KVD_PUBLIC_SERVICES}) {
    const auto* service = pool->FindServiceByName(name);
    ASSERT_NE(service, nullptr) << name;
    for (int i = 0; i < service->method_count(); ++i) {
      const Descriptor* type = service->method(i)->input_type();
      std::vector<Path> paths;
      FindBytes(type, {}, &paths);
      for (const Path& path : paths) {
        // These fields of a plan are used only in responses.
        if (path.size() > 1 && path[0]->name() == "plan" && path[1]->name() != "reads") continue;
        if (!IsChecked(*WithMarker(type, path)))
          unchecked.emplace(path.back()->full_name().substr(std::strlen("kvd.v1.")));
      }
    }
  }
  EXPECT_THAT(unchecked, testing::ContainerEq(expected));
}

}  // namespace
}  // namespace kvd::acl
