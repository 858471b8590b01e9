// Prometheus' alerts and their runbook, made from the table of troubles.
#pragma once

#include <string>

namespace kvd::health {

// The text of deploy/prometheus/alerts.yml.
std::string AlertRules();
// The text of docs/operations/runbook.md.
std::string Runbook();

}  // namespace kvd::health
