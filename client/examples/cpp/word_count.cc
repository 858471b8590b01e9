// Counts the words of what lies under a prefix: word_count PREFIX [HOST:PORT]
#include <kvd/jobs.h>

#include <iostream>

int main(int argc, char** argv) {
  if (argc < 2) {
    std::cerr << "usage: word_count PREFIX [HOST:PORT]\n";
    return 2;
  }
  kvd::ClientOptions options;
  if (argc > 2) options.addresses = {argv[2]};
  auto connected = kvd::Jobs::Connect(options);
  if (!connected.ok()) {
    std::cerr << connected.status() << "\n";
    return 1;
  }
  kvd::Jobs& jobs = **connected;

  kvd::JobSpec spec;
  spec.recipe = "word-count";
  spec.inputs = {kvd::JobInput::Prefix(argv[1])};
  auto job = jobs.Submit(spec);
  if (!job.ok()) {
    std::cerr << job.status() << "\n";
    return 1;
  }
  auto over = jobs.Wait(*job);
  if (!over.ok() || over->state != kvd::JobState::kDone) {
    std::cerr << (over.ok() ? over->reason : over.status().ToString()) << "\n";
    return 1;
  }
  auto rows = jobs.Result(*job);
  while (rows->Next()) std::cout << rows->key() << " " << rows->value() << "\n";
  return rows->status().ok() ? 0 : 1;
}
