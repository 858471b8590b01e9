// The files of the web console. embed.cmake generates their definition.
#pragma once

#include <string_view>

namespace kvd::console {

// `name` is a file of the bundle, such as console.js. Empty if there is no such file.
std::string_view FindAsset(std::string_view name);

}  // namespace kvd::console
