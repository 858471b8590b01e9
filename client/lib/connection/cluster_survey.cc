#include "client/lib/connection/cluster_survey.h"

#include <thread>

#include "client/lib/session/surveyor.h"
#include "proto/network/grpc/grpc_network.h"

namespace kvd::client {

SharedChoice NewChoice(const std::vector<std::string>& addresses, uint64_t cluster_id,
                       const Security& security) {
  if (addresses.size() < 2) return nullptr;
  return std::make_shared<ClusterChoice>(addresses, ClusterId(cluster_id),
                                         [security](const std::string& address) {
                                           if (security != nullptr) security->UseLoginAt(address);
                                         });
}

Binding SurveyNow(const SharedChoice& choice, const Security& security,
                  std::chrono::steady_clock::time_point until) {
  // The caller's thread may be running another loop.
  std::thread([&] {
    CqLoop loop(std::make_unique<grpc::CompletionQueue>());
    GrpcNetwork network(&loop, /*sealed=*/false, ForEachAddress(security));
    std::optional<Surveyor> surveyor;
    surveyor.emplace(&loop, &network, choice, [&] {
      const Binding binding = choice->binding();
      !binding.chosen&& absl::IsFailedPrecondition(binding.obstacle) ? surveyor->Demand()
                                                                     : loop.Stop();
    });
    std::unique_ptr<Timer> end;
    loop.Post([&] {
      end = loop.After(std::max<Duration>(until - std::chrono::steady_clock::now(), {}),
                       [&loop] { loop.Stop(); });
      surveyor->Demand();
    });
    loop.Run();
    end = nullptr;
    surveyor.reset();
    network.Stop();
    loop.Drain(Duration::zero());
  }).join();
  return choice->binding();
}

}  // namespace kvd::client
