// Takes one request item through admission, with a ticket of its own. A read whose response gets no
// memory is repeated once the memory is reserved. Lives on the loop of its connection.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "proto/items/kv_operations.h"
#include "server/admission/ticket.h"

namespace kvd::service {

class AdmittedItem : public std::enable_shared_from_this<AdmittedItem> {
 public:
  explicit AdmittedItem(admission::ConnectionPtr connection) : ticket_(std::move(connection)) {}
  virtual ~AdmittedItem() = default;

  // Once. The item counts as waiting until OnWaiting(false).
  void Start(RequestItem item, const admission::Cost& cost);

 protected:
  // Must call `done` once.
  virtual void Execute(RequestItem item, std::function<void(ResponseItem)> done) = 0;
  // Called once. The response's memory stays reserved until this object is destroyed.
  virtual void Respond(ResponseItem response) = 0;
  virtual void OnWaiting(bool /*waiting*/) {}

  admission::Ticket& ticket() { return ticket_; }

 private:
  void Run();
  void OnResponse(ResponseItem response);

  admission::Ticket ticket_;
  RequestItem item_;
  bool reads_values_ = false;
  bool repeatable_ = false;
};

}  // namespace kvd::service
