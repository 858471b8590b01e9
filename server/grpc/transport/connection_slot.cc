#include "server/grpc/transport/connection_slot.h"

#include <grpc/grpc_security.h>
#include <grpcpp/server_context.h>

#if __has_include(<grpc/credentials.h>)
#include <grpc/credentials.h>
#endif

#include "proto/foundation/base/check.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::service {
namespace {

// The value is one byte.
constexpr char kSlotProperty[] = "kvd_connection_slot";

struct SlotRecorder {
  char slot = 0;
  Mutex mutex;  // calls of one connection can begin on several threads
};

// gRPC runs this function before it delivers a call. Only the first call of a connection changes
// the context, so delivered calls can read it without the mutex.
void RecordSlot(void* state, grpc_auth_context* context, const grpc_metadata* /*metadata*/,
                size_t /*count*/, grpc_process_auth_metadata_done_cb done, void* call) {
  auto* recorder = static_cast<SlotRecorder*>(state);
  {
    MutexLock lock(&recorder->mutex);
    auto found = grpc_auth_context_find_properties_by_name(context, kSlotProperty);
    if (grpc_auth_property_iterator_next(&found) == nullptr)
      grpc_auth_context_add_property(context, kSlotProperty, &recorder->slot, 1);
  }
  done(call, nullptr, 0, nullptr, 0, GRPC_STATUS_OK, nullptr);
}

}  // namespace

void AssignSlot(grpc_server_credentials* credentials, int slot) {
  KVD_CHECK(slot >= 0 && slot < kConnectionSlots);
  // Nearly all connections have slot 0. It has no property, which saves work on each call.
  if (slot == 0) return;
  grpc_server_credentials_set_auth_metadata_processor(
      credentials, {RecordSlot, [](void* state) { delete static_cast<SlotRecorder*>(state); },
                    new SlotRecorder{static_cast<char>(slot)}});
}  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): the credentials delete the recorder

int SlotOf(const grpc::ServerContext& context) {
  auto auth = context.auth_context();
  if (auth == nullptr) return 0;
  auto values = auth->FindPropertyValues(kSlotProperty);
  return values.empty() ? 0 : static_cast<unsigned char>(*values[0].data());
}

}  // namespace kvd::service
