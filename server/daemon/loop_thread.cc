#include "server/daemon/loop_thread.h"

#include <future>
#include <utility>

#include "proto/foundation/runtime/thread_name.h"

namespace kvd::server {

LoopThread::LoopThread(std::unique_ptr<grpc::ServerCompletionQueue> queue)
    : queue_(queue.get()), loop_(std::move(queue)) {}

void LoopThread::Start(const std::string& name, void (*prepare)()) {
  name_ = name;
  thread_ = std::thread([this, prepare] {
    NameThread(name_.c_str());
    probe_.Attach();
    if (prepare != nullptr) prepare();
    loop_.Run();
  });
}

void LoopThread::Call(const std::function<void()>& f) {
  std::promise<void> done;
  loop_.Post([&] {
    f();
    done.set_value();
  });
  done.get_future().wait();
}

void LoopThread::EndThread() {
  loop_.Stop();
  if (thread_.joinable()) thread_.join();
}

void LoopThread::Stop() {
  if (stopped_) return;
  stopped_ = true;
  EndThread();
  loop_.Drain();
}

}  // namespace kvd::server
