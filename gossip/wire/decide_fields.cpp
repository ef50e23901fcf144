#include "gossip/wire/decide_fields.hpp"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "gossip/wire/columns.hpp"

namespace geolru::gossip {
namespace {

crdt::EntryPlan plan_of(const crdt::Operation& operation) {
  return {operation.entry, Ms::zero(), operation.ttl};
}

std::vector<crdt::Incoming> single_record(schema::Records::Reader from, const DecodeRules& rules) {
  std::optional<std::string_view> no_trailer;  // These messages are never packed.
  std::vector<crdt::Incoming> records = decoding::decode_records(from, rules, no_trailer).records;
  decoding::require(records.size() <= 1, "too many records");
  return records;
}

}  // namespace

std::size_t words_beside_records(const DecideRequest& request) {
  return words(request.operation.key.size()) + words(request.operation.value.size()) +
         words(plan_of(request.operation).attributes().size()) +
         words(request.operation.edited_fields.size());
}

std::size_t words_beside_records(const DecideAnswer& answer) {
  return words(answer.taken ? answer.taken->size() : 0) + words(answer.attributes.size()) +
         words(answer.lineage.size());
}

void fill_fields(const DecideRequest& from, schema::DecideRequest::Builder to) {
  const crdt::Operation& operation = from.operation;
  const crdt::EntryPlan plan = plan_of(operation);
  to.setId(std::to_underlying(from.id));
  to.setCondition(std::to_underlying(operation.condition));
  to.setAction(std::to_underlying(operation.action));
  to.setRenewal(std::to_underlying(operation.renewal));
  to.setKeepsExpiry(operation.keeps_expiry);
  to.setIsSave(operation.is_save);
  to.setConfirms(from.confirms);
  to.setTtlMs(crdt::encode_ttl(plan.ttl()));
  to.setMaxTtlMs(crdt::encode_ttl(operation.max_ttl.value_or(Ms{0})));
  to.setSeen(operation.seen);
  to.setAmount(operation.amount);
  to.setSpelling(std::to_underlying(operation.spelling));
  to.setDeadline(static_cast<std::uint64_t>(from.deadline.time_since_epoch().count()));
  to.setExpires(static_cast<std::uint64_t>(operation.expires.value_or(WallMs{}).time_since_epoch().count()));
  to.setLargeBytes(from.large_bytes);
  to.setOffset(from.offset);
  to.setHolds(from.manner.holds);
  to.setIsImpatient(from.manner.is_impatient);
  to.setNeedsNoValue(from.manner.needs_no_value);
  to.setIsRepeated(from.is_repeated);
  to.setAfter(from.after.raw);
  to.setHasLost(operation.lost.has_value());
  to.setLostAsOf(operation.lost.value_or(crdt::Version{}).as_of.raw);
  to.setLostOrigin(static_cast<std::uint64_t>(operation.lost.value_or(crdt::Version{}).origin));
  if (!operation.key.empty()) to.setKey(data_of(operation.key));
  if (!operation.value.empty()) to.setValue(data_of(operation.value));
  if (!plan.attributes().empty()) to.setAttributes(data_of(plan.attributes()));
  if (!operation.edited_fields.empty()) to.setEditedFields(data_of(operation.edited_fields));
}

ReceivedDecideRequest read_fields(schema::DecideRequest::Reader from, const DecodeRules& rules) {
  using crdt::Operation;
  Operation operation{.key = bytes_up_to(limits::key_bytes_max, from.getKey()),
                      .condition = enumerator_up_to(Operation::Condition::unchanged, from.getCondition()),
                      .action = enumerator_up_to(Operation::Action::increment, from.getAction()),
                      .seen = from.getSeen(),
                      .amount = from.getAmount(),
                      .value = bytes_up_to(limits::whole_value_bytes_max, from.getValue()),
                      .keeps_expiry = from.getKeepsExpiry(),
                      .renewal = enumerator_up_to(crdt::Renewal::full, from.getRenewal()),
                      .is_save = from.getIsSave(),
                      .spelling = enumerator_up_to(Spelling::uint64, from.getSpelling()),
                      .edited_fields = bytes_up_to(limits::whole_value_bytes_max, from.getEditedFields())};
  const std::string_view attributes = decoding::chars(from.getAttributes());
  decoding::require(crdt::are_valid_attributes(attributes, operation.value.size()), "invalid attributes");
  const Ms ttl = crdt::decode_ttl(std::min(from.getTtlMs(), rules.ttl_code_max));
  if (from.getMaxTtlMs() != 0) operation.max_ttl = crdt::decode_ttl(from.getMaxTtlMs());
  operation.entry = crdt::options_of(crdt::Attributes{attributes}, ttl);
  operation.ttl = ttl - operation.entry.stale_for;
  decoding::require(operation.ttl > Ms::zero(), "an atomic call without a TTL");
  if (from.getHasLost())
    operation.lost = crdt::Version{Hlc{from.getLostAsOf()}, Origin{from.getLostOrigin()}};

  decoding::require(from.getExpires() >> 48 == 0, "an expiry beyond all stamps");
  if (from.getExpires() != 0) operation.expires = WallMs{Ms{static_cast<Ms::rep>(from.getExpires())}};
  ReceivedDecideRequest to{CallId{from.getId()},
                           operation,
                           from.getConfirms(),
                           single_record(from.getRecords(), rules),
                           SteadyMs{Ms{static_cast<Ms::rep>(from.getDeadline())}},
                           from.getLargeBytes(),
                           from.getOffset(),
                           {from.getHolds(), from.getIsImpatient(), from.getNeedsNoValue()},
                           from.getIsRepeated(),
                           Hlc{from.getAfter()}};
  decoding::require(to.large_bytes == 0 ? to.offset == 0
                                        : decoding::is_large(to.large_bytes) && !operation.value.empty() &&
                                              to.offset + operation.value.size() <= to.large_bytes,
                    "a part out of bounds");
  decoding::require(
      to.records.empty() || to.records.front().meta.hash == crdt::hash_key(operation.key, rules.hash_seed),
      "a record of something else");
  return to;
}

void fill_fields(const DecideAnswer& from, schema::DecideAnswer::Builder to) {
  to.setId(std::to_underlying(from.id));
  to.setRuling(std::to_underlying(from.outcome));
  to.setIsConfirming(from.is_confirming);
  if (!from.attributes.empty()) to.setAttributes(data_of(from.attributes));
  if (!from.lineage.empty()) to.setLineage(data_of(from.lineage));
  if (from.taken)
    std::ranges::copy(data_of(*from.taken), to.initTaken(static_cast<unsigned>(from.taken->size())).begin());
}

ReceivedDecideAnswer read_fields(schema::DecideAnswer::Reader from, const DecodeRules& rules) {
  ReceivedDecideAnswer to{.id = CallId{from.getId()},
                          .outcome = enumerator_up_to(Outcome::more, from.getRuling()),
                          .is_confirming = from.getIsConfirming(),
                          .records = single_record(from.getRecords(), rules)};
  to.attributes = decoding::chars(from.getAttributes());
  decoding::require(crdt::are_valid_attributes(to.attributes, limits::value_bytes_max), "invalid attributes");
  to.lineage = decoding::chars(from.getLineage());
  if (from.hasTaken()) to.taken = bytes_up_to(limits::whole_value_bytes_max, from.getTaken());
  return to;
}

}  // namespace geolru::gossip
