#include "server/http/http_loop.h"

#include <netinet/tcp.h>
#include <poll.h>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/asio/steady_timer.hpp>
#include <list>
#include <thread>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "proto/foundation/runtime/thread_name.h"
#include "proto/foundation/tls/tls_files.h"

namespace kvd::service {
namespace {

namespace asio = boost::asio;
using ErrorCode = boost::system::error_code;
// The default, type-erased executor takes longer to compile.
using Executor = asio::io_context::executor_type;
using TcpSocket = asio::basic_stream_socket<asio::ip::tcp, Executor>;
using SteadyTimer = asio::steady_timer::rebind_executor<Executor>::other;

// Closes the descriptor on failure. The protocol does not matter for a socket that is already open.
bool AssignDescriptor(TcpSocket* socket, int fd) {
  ErrorCode error;
  std::ignore = socket->assign(asio::ip::tcp::v6(), fd, error);
  if (error) close(fd);
  return !error;
}

// A stream may be silent for days. TCP keepalive detects a vanished client machine within 50 s.
void EnableKeepalive(int fd) {
  auto set = [fd](int level, int name, int value) {
    setsockopt(fd, level, name, &value, sizeof value);
  };
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_TCP, TCP_KEEPIDLE, 30);
  set(IPPROTO_TCP, TCP_KEEPINTVL, 5);
  set(IPPROTO_TCP, TCP_KEEPCNT, 4);
}

// Otherwise a socket becomes writable only after megabytes have left, and a client that reads
// slowly would count as stalled.
void LimitUnsentBytes(int fd) {
  constexpr int kBytes = 128 << 10;
  setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kBytes, sizeof kBytes);
}

// Otherwise the second small write of a response waits 40 ms for the client's delayed ACK.
void DisableNagle(int fd) {
  constexpr int kOn = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &kOn, sizeof kOn);
}

std::optional<std::string> CertifiedName(const SSL* ssl) {
  const X509* certificate = SSL_get0_peer_certificate(ssl);
  if (certificate == nullptr) return std::nullopt;
  const X509_NAME* subject = X509_get_subject_name(certificate);
  int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (at < 0) return "";
  unsigned char* text = nullptr;
  int size = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  std::string name = size > 0 ? std::string(reinterpret_cast<char*>(text), size) : "";
  OPENSSL_free(text);
  return name;
}

class AsioSocket final : public HttpSocket {
 public:
  AsioSocket(TcpSocket socket, tls::TlsFiles* tls_files)
      : socket_(std::move(socket)), timer_(socket_.get_executor()), tls_files_(tls_files) {}

  void Read(Done done) override {
    if (tls_files_ != nullptr) return DetectTls(std::move(done));
    if (tls_) return tls_->async_read_some(asio::buffer(buffer_), Completion{std::move(done)});
    socket_.async_read_some(asio::buffer(buffer_), Completion{std::move(done)});
  }
  const char* received() const override { return buffer_; }

  void Write(std::string_view bytes, Done done) override {
    asio::const_buffer buffer(bytes.data(), bytes.size());
    if (tls_) return tls_->async_write_some(buffer, Completion{std::move(done)});
    socket_.async_write_some(buffer, Completion{std::move(done)});
  }

  void EndSending(std::function<void()> done) override {
    auto finish = [this, done = std::move(done)](ErrorCode error) {
      std::ignore = socket_.shutdown(TcpSocket::shutdown_send, error);
      done();
    };
    if (!tls_) return finish({});
    // With this flag, Asio sends close_notify and does not wait for the client's. The flag is
    // cleared again because it would make reads fail.
    SSL_set_shutdown(tls_->native_handle(), SSL_RECEIVED_SHUTDOWN);
    tls_->async_shutdown(std::move(finish));
    SSL_set_shutdown(tls_->native_handle(), SSL_SENT_SHUTDOWN);
  }

  void SetTimer(std::chrono::steady_clock::time_point at, std::function<void()> fire) override {
    timer_.expires_at(at);
    timer_.async_wait([fire = std::move(fire)](ErrorCode error) {
      if (!error) fire();
    });
  }

  void AwaitReset(std::function<void()> done) override {
    socket_.async_wait(TcpSocket::wait_error, [done = std::move(done)](ErrorCode error) {
      if (!error) done();
    });
  }

  void Close() override {
    ErrorCode ignored;
    std::ignore = socket_.close(ignored);
    timer_.cancel();
  }

  bool HasHungUp() override {
    pollfd state = {socket_.native_handle(), POLLRDHUP, 0};
    return poll(&state, 1, 0) > 0;
  }

  HttpPeer Peer() override {
    HttpPeer peer{.tls = tls_.has_value()};
    if (tls_) peer.certified_name = CertifiedName(tls_->native_handle());
    ErrorCode error;
    asio::ip::tcp::endpoint remote = socket_.remote_endpoint(error);
    if (error) return peer;
    std::string host = remote.address().to_string();
    if (host.starts_with("::ffff:")) host.erase(0, sizeof "::ffff:" - 1);
    if (host.find(':') != std::string::npos) host = "[" + host + "]";
    peer.address = absl::StrCat(host, ":", remote.port());
    return peer;
  }

 private:
  // All reads and writes share one handler type, so that Asio's templates are instantiated once.
  struct Completion {
    void operator()(ErrorCode error, size_t bytes) const { done(error ? 0 : bytes); }
    Done done;
  };

  void DetectTls(Done done) {
    auto on_first_byte = [this, done = std::move(done)](size_t bytes) {
      tls::TlsFiles* files = std::exchange(tls_files_, nullptr);
      if (bytes == 0) return done(0);
      if (buffer_[0] != kTlsHandshakeByte) return Read(done);
      if (!CreateTlsStream(*files->current())) return done(0);
      tls_->async_handshake(asio::ssl::stream_base::server,
                            [this, done](ErrorCode error) { error ? done(0) : Read(done); });
    };
    socket_.async_receive(asio::buffer(buffer_, 1), TcpSocket::message_peek,
                          Completion{std::move(on_first_byte)});
  }

  bool CreateTlsStream(const tls::Material& material) try {
    SSL_CTX_up_ref(material.context.get());  // Asio's wrapper releases one reference
    asio::ssl::context context(material.context.get());
    tls_.emplace(socket_, context);
    return true;
  } catch (const std::exception&) {
    return false;
  }

  TcpSocket socket_;
  SteadyTimer timer_;
  tls::TlsFiles* tls_files_;  // null without TLS, and once the first byte has arrived
  std::optional<asio::ssl::stream<TcpSocket&>> tls_;
  char buffer_[16 << 10];
};

class AsioLoop final : public HttpLoop {
 public:
  explicit AsioLoop(const char* thread_name)
      : thread_([this, thread_name] {
          NameThread(thread_name);
          context_.run();
        }) {}

  void Post(std::function<void()> task) override { asio::post(context_, std::move(task)); }

  void Join() override {
    Post([this] {
      for (Acceptor& acceptor : acceptors_) {
        ErrorCode ignored;
        std::ignore = acceptor.socket.close(ignored);
      }
      work_.reset();
    });
    thread_.join();
  }

  void Listen(const std::vector<int>& sockets, std::function<void(int fd)> on_accept) override {
    on_accept_ = std::move(on_accept);
    for (int fd : sockets) {
      AssignDescriptor(&acceptors_.emplace_back(context_).socket, fd);
      Await(&acceptors_.back());
    }
  }

  std::unique_ptr<HttpSocket> Adopt(int fd, const PortSecurity* security) override {
    EnableKeepalive(fd);
    LimitUnsentBytes(fd);
    DisableNagle(fd);
    TcpSocket socket(context_);
    if (!AssignDescriptor(&socket, fd)) return nullptr;
    return std::make_unique<AsioSocket>(std::move(socket), security->tls.get());
  }

 private:
  struct Acceptor {
    explicit Acceptor(asio::io_context& context) : socket(context), retry(context) {}

    TcpSocket socket;
    SteadyTimer retry;
  };

  void Await(Acceptor* acceptor) {
    if (!acceptor->socket.is_open()) return;
    acceptor->socket.async_wait(TcpSocket::wait_read,
                                [this, acceptor](ErrorCode) { Accept(acceptor); });
  }

  // Asio's own accept does not set close-on-exec, so child processes would inherit connections.
  void Accept(Acceptor* acceptor) {
    if (acceptor->socket.is_open()) {
      int fd =
          accept4(acceptor->socket.native_handle(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
      if (fd >= 0) {
        on_accept_(fd);
      } else if (errno != EAGAIN && errno != EINTR && errno != ECONNABORTED) {
        // Probably out of descriptors. The socket stays readable, so an immediate retry would spin.
        acceptor->retry.expires_after(std::chrono::milliseconds(50));
        return acceptor->retry.async_wait([this, acceptor](ErrorCode) { Accept(acceptor); });
      }
    }
    Await(acceptor);
  }

  asio::io_context context_;
  asio::executor_work_guard<Executor> work_{context_.get_executor()};
  // The first I/O object makes Asio open its own descriptors. That can fail, and Start reports it.
  SteadyTimer first_object_{context_};
  std::list<Acceptor> acceptors_;
  std::function<void(int fd)> on_accept_;
  std::thread thread_;
};

}  // namespace

absl::StatusOr<std::shared_ptr<HttpLoop>> HttpLoop::Start(const char* thread_name) try {
  return std::shared_ptr<HttpLoop>(std::make_shared<AsioLoop>(thread_name));
} catch (const std::exception& error) {
  return absl::UnavailableError(error.what());
}

}  // namespace kvd::service
