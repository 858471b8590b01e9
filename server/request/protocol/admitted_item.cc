#include "server/request/protocol/admitted_item.h"

namespace kvd::service {

void AdmittedItem::Start(RequestItem item, const admission::Cost& cost) {
  reads_values_ = cost.reads_values;
  repeatable_ = cost.reads_values || item.has_etcd_read();
  item_ = std::move(item);
  OnWaiting(true);
  ticket_.Admit(cost, [self = shared_from_this()] { self->Run(); });
}

void AdmittedItem::Run() {
  OnWaiting(false);
  Execute(repeatable_ ? RequestItem(item_) : std::move(item_),
          [self = shared_from_this()](ResponseItem out) { self->OnResponse(std::move(out)); });
}

void AdmittedItem::OnResponse(ResponseItem response) {
  ticket_.ReleaseSlot(!response.has_error());
  size_t bytes = response.ByteSizeLong();
  if (reads_values_) ticket_.connection().NoteRead(bytes);
  // Only once: a value that keeps growing must not starve its reader.
  if (std::exchange(repeatable_, false) && !ticket_.TryReserve(bytes)) {
    OnWaiting(true);
    return ticket_.AwaitMemory(bytes, [self = shared_from_this()] { self->Run(); });
  }
  ticket_.HoldResponse(bytes);
  Respond(std::move(response));
}

}  // namespace kvd::service
