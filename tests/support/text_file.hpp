// tests/support/text_file.hpp – a temporary file with given content, which is deleted with its object.
#pragma once

#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>

namespace geolru::test {

struct TextFile {
  explicit TextFile(const std::string& content) {
    ::close(::mkstemp(path.data()));
    std::ofstream{path, std::ios::binary} << content;
  }
  ~TextFile() { std::filesystem::remove(path); }

  std::string path = std::filesystem::temp_directory_path() / "geolru-XXXXXX";
};

}  // namespace geolru::test
