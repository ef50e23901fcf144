// tests/support/paths.hpp – finds the files that tests read. Thread-safe.
// The paths are found at run time, because ccache could not share an object that names its clone.
#pragma once

#include <filesystem>
#include <fstream>
#include <string>

namespace geolru::tests {

/// Returns the path of a file that was built beside this test program.
inline std::string built_file(const std::string& name) {
  return std::filesystem::read_symlink("/proc/self/exe").replace_filename(name);
}

/// Returns the path of a file in the source tree's folder tests/.
inline std::string source_file(const std::string& name) {
  std::string folder;
  std::getline(std::ifstream{built_file("source_folder.txt")}, folder);
  return folder + "/" + name;
}

}  // namespace geolru::tests
