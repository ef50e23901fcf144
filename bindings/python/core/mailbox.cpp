#include "bindings/python/core/mailbox.hpp"

#include <sys/eventfd.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

#include "bindings/python/core/box.hpp"
#include "bindings/python/core/convert.hpp"

namespace geolru::python {

Mailbox::Mailbox(std::size_t capacity)
    : capacity_{capacity}, descriptor_{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)} {
  if (descriptor_ < 0) throw std::system_error{errno, std::generic_category(), "geolru: eventfd"};
}

Mailbox::~Mailbox() { ::close(descriptor_); }

void Mailbox::push(Message&& message) {
  messages_.push_back(std::move(message));
  if (messages_.size() == 1) ::eventfd_write(descriptor_, 1);
}

bool Mailbox::is_closed() {
  const std::lock_guard lock{mutex_};
  return is_closed_;
}

bool Mailbox::offer(Message message) {
  const std::lock_guard lock{mutex_};
  if (is_closed_ || messages_.size() >= capacity_) return false;
  push(std::move(message));
  return true;
}

void Mailbox::put(Message message) {
  std::unique_lock lock{mutex_};
  has_room_.wait(lock, [this] { return is_closed_ || messages_.size() < capacity_; });
  if (!is_closed_) push(std::move(message));
}

Ref Mailbox::take() {
  std::vector<Message> taken;
  {
    const std::lock_guard lock{mutex_};
    if (is_closed_) return Ref::none();
    eventfd_t count = 0;
    ::eventfd_read(descriptor_, &count);
    taken.swap(messages_);
  }
  has_room_.notify_all();
  return list_of(taken, [](const Message& message) { return message(); });
}

void Mailbox::close() {
  std::vector<Message> unread;
  {
    const std::lock_guard lock{mutex_};
    is_closed_ = true;
    unread.swap(messages_);
    ::eventfd_write(descriptor_, 1);
  }
  has_room_.notify_all();
}

namespace {

Ref mailbox_create(Arguments arguments) {
  auto mailbox = std::make_shared<Mailbox>(count_of(arguments[0]));
  return Box<SharedMailbox>::wrap(std::make_unique<SharedMailbox>(std::move(mailbox)));
}

Ref mailbox_fileno(SharedMailbox& mailbox, Arguments) { return to_python(mailbox->descriptor()); }

Ref mailbox_take(SharedMailbox& mailbox, Arguments) { return mailbox->take(); }

void mailbox_close(SharedMailbox& mailbox, Arguments) { mailbox->close(); }

}  // namespace

void define_mailbox(PyObject* module) {
  Box<SharedMailbox>::define(
      module, "geolru._core.Mailbox",
      {entry<mailbox_fileno>("fileno"), entry<mailbox_take>("take"), entry<mailbox_close>("close")});
  add_functions(module, {entry<mailbox_create>("mailbox")});
}

}  // namespace geolru::python
