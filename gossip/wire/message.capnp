# gossip/wire/message.capnp – the wire format of geolru, protocol version 14.
# The payload of a frame is one Message in one segment. Messages with records, chunks or checksums are sent
# unpacked. The others normally use Cap'n Proto's packing, padded with zeros to whole words.
# Records and Fetched may be packed too. Their `bytes` are then omitted from the message, and
# follow it as they are, before the padding.
# Times are hybrid logical times (48 bits of milliseconds since 1970, then a 16-bit counter) unless they are
# marked as milliseconds. rows.hpp describes how stamps are encoded as Data.
# New fields go last, and read as zero from an old node. A change that an old node could misread raises the
# version. Nodes skip unknown kinds of messages, so a new optional kind does not raise the version.
@0x9a973d584e40b7a8;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("geolru::gossip::schema");

struct Message {
  union {
    hello @0 :Hello;
    goodbye @1 :Goodbye;
    members @2 :Members;
    digest @3 :Digest;
    records @4 :Records;
    heartbeat @5 :Heartbeat;
    refused @6 :Refused;
    fetch @7 :Fetch;
    fetched @8 :Fetched;
    audit @9 :Audit;
    versions @10 :Versions;
    chunkRequest @11 :ChunkRequest;
    chunk @12 :Chunk;
    claim @13 :Claim;
    receipt @14 :Receipt;
    watermarkRequest @15 :OriginStamp;       # Requests a watermark covering this write.
    handover @16 :Handover;
    catchUpNotice @17 :CatchUpNotice;
    candidacy @18 :Candidacy;
    decideRequest @19 :DecideRequest;
    decideAnswer @20 :DecideAnswer;
    confirmation @21 :Confirmation;
    listKeys @22 :ListKeys;
    keyList @23 :KeyList;
    acknowledgements @24 :Acknowledgements;
    readReport @25 :ReadReport;
    followerCall @26 :FollowerCall;
    followerUpdate @27 :FollowerUpdate;
    repetition @28 :Repetition;
  }
}

struct Hello {
  # The first message of each side.

  version @0 :UInt32;   # The highest protocol version that the sender speaks.
  cluster @1 :Text;
  maxTtlMs @2 :UInt32;  # The sender's max_ttl, or 24 hours. A node of version 13 needs the same value.
  maxDriftMs @3 :UInt32;
  origin @4 :UInt64;    # Never 0.
  region @5 :Text;
  name @6 :Text;
  address @7 :Text;     # "host:port", ":port" (at the host that the peer sees), or empty for none.
  wallMs @8 :UInt64;    # The sender's wall clock, milliseconds since 1970, below 2^48.
  seenAs @9 :Text;      # The "host:port" at which the sender sees the receiver.
  memberStamp @10 :UInt64;  # Stamp of the sender's membership record, or 0 if the hello carries none.
  lifetimeMs @11 :UInt32;   # Lifetime of the sender's membership record.
  originsHash @12 :UInt64;  # Hash of the origins that the sender knows.
  beganMs @13 :UInt64;  # Start of the sender's incarnation, by its own clock; below 2^48.
  versionLowest @14 :UInt32;  # The lowest protocol version that the sender speaks. 0 means `version`.
  capacity @15 :UInt64; # Capacity of the sender's store in bytes.
  identity @16 :UInt64; # Determines the sender's share of the keys; 0: its origin does.
  compresses @17 :Bool; # If both sides of a link between regions say so, zstd follows the hellos.
  follows @18 :Bool;    # The sender is a follower.
  serves @19 :Bool;     # The sender takes followers.
  zone @20 :Text;       # Empty if the sender has none.
  otherMaxTtlMs @21 :UInt32;  # A sender of version 13 accepts TTLs up to this or maxTtlMs.
  keyRules @22 :UInt64;  # A hash of the sender's lists of keys, or 0.
  isSecond @23 :Bool;   # With `follows`: this is the sender's second link.
}

struct Goodbye {
  # The last message of a link.

  reason @0 :Text;      # At most 1 KiB.
  leaving @1 :Bool;     # The sender leaves the cluster for good.
}

struct Member {
  origin @0 :UInt64;    # Never 0.
  stamp @1 :UInt64;
  lifetimeMs @2 :UInt32;  # The record expires this long after `stamp`.
  left @3 :Bool;
  region @4 :Text;
  name @5 :Text;
  address @6 :Text;     # "host:port", whose host may be a name. Empty if the member cannot be dialled.
  beganMs @7 :UInt64;   # Start of the member's incarnation, by its own clock; below 2^48.
  capacity @8 :UInt64;  # Capacity of the member's store in bytes, which weights its share of the keys.
  returns @9 :Bool;    # With `left`: the member saves a snapshot, from which it may return.
  neverWrote @10 :Bool;  # With `left`: this is the member's goodbye, and no write has its origin.
  serves @11 :Bool;      # The member takes followers.
  zone @12 :Text;        # Empty if the member has none.
  version @13 :UInt16;   # The highest version that the member and its followers speak, or 0 if it is unknown.
}

struct Members {
  members @0 :List(Member);
  areNews @1 :Bool;     # True for records that have just changed; false for the full list.
}

struct OriginStamp {
  origin @0 :UInt64;    # Never 0.
  hlc @1 :UInt64;
}

enum Request {
  # The request that a digest makes of its receiver.

  nothing @0;
  push @1;
  catchUp @2;
  resync @3;
  stopped @4;           # The sender has stopped its stream. The receiver must request a new catch-up.
  report @5;            # The receiver answers with its digest.
}

enum Role {
  # The role of a digest's receiver for its sender.

  none @0;              # The sender does not stream to the receiver.
  member @1;            # The sender streams to the receiver, which does not relay the stream.
  ingress @2;           # The sender streams to the receiver, which relays the stream in its region.
}

struct RestoreStatus {
  # What the sender can tell a node that restarted from a snapshot. It counts at the end of the catch-up that
  # the digest begins. Other digests have only `unconfirmed` and `revision`.

  unconfirmed @0 :Bool;    # The sender was restored from a snapshot, and is not confirmed yet.
  revision @1 :UInt32;     # Changes when another catch-up would bring an unconfirmed receiver news.
  witnessedMs @2 :UInt64;  # For how long the sender, or those it caught up from, followed the cluster; below 2^48.
  awaited @3 :List(UInt64);   # Origins of the members that the snapshots behind the sender's knowledge knew.
  included @4 :List(UInt64);  # Origins of the ended runs whose knowledge the sender has.
}

struct Digest {
  # The sender's watermarks and GC horizons. After a link's first digest, only changed rows are sent.

  request @0 :Request;
  role @1 :Role;
  quarantined @2 :Bool;  # The sender streams to nobody, because its clock is wrong.
  begins @3 :UInt32;    # The stream whose catch-up begins, or 0. Its end confirms the watermarks sent so far.
  resyncUpTo @4 :UInt64;
  membersHash @5 :UInt64;

  known @6 :Data;
  # Watermarks without their origins, in the order of the origins that Hello.originsHash covers. Sent only in
  # the first digest, and only if both hellos had the same hash.

  watermarks @7 :Data;  # Stamps.
  gcHorizons @8 :Data;  # Stamps.
  resumes @9 :Bool;     # The catch-up continues an earlier one, and covers only that one's watermarks.
  resumeToken @10 :Data;  # The receiver's token from the last fully merged Records, to resume the catch-up.
  requests @11 :UInt32;  # With `stopped` or `begins`: the number of catchUp and resync requests received.
  restoreStatus @12 :RestoreStatus;  # Omitted if all its fields are zero.
  absent @13 :List(AbsentRegion);  # At most 64.

  replays @14 :Bool;
  # The catch-up that is requested or begins covers only its sender's own writes.

  cancels @15 :Bool;    # Asks the receiver to stop its catch-up, which a neighbour's makes needless.
  wanted @16 :UInt64;   # With `push`: an origin of which any lag is worth a push, or 0.
  continues @17 :Bool;  # With `begins`: if the previous stream was refused, so must this one be.
}

struct AbsentRegion {
  # A region that the sender of a digest is cut off from.

  name @0 :Text;
  acknowledgedMs @1 :UInt64;  # The region has all writes up to this time; below 2^48.
}

struct Records {
  # Writes of one stream, encoded in columns: entry i of each column belongs to record i. A column marked
  # "Constant" may instead have one entry that applies to all records. Each record has its own stamp.

  stream @0 :UInt32;    # 0 means the stream that a digest announced last on this link.
  resync @1 :Bool;
  stamps @2 :List(UInt64);

  flags @3 :List(UInt8);
  # Constant. 0: a stub; 1: deleted; 2: has a value; 4: has a large value, which is sent in chunks;
  # 8: a stub of a value that the sender holds and the receiver may hold;
  # 16: has a value with attributes, which crdt/attributes.hpp encodes;
  # 32, added to 2 or 16: the value has a lineage, which crdt/lineage/encoding.hpp encodes. Since version 14.

  ttlsMs @4 :List(UInt32);         # Constant. A TTL counts from the record's as-of time; see crdt/lifetime.hpp.
  origins @5 :List(UInt64);        # The distinct origins of the records, ascending. Never 0.
  originIndexes @6 :List(UInt16);  # Indexes into `origins`. Empty if there is only one origin.
  asOfIndexes @7 :List(UInt16);    # Ascending indexes of records whose as-of time is not their stamp.
  asOfs @8 :List(UInt64);          # The as-of time for each of `asOfIndexes`, never later than the stamp.

  hashes @9 :List(UInt64);
  # The key hashes of the records without a value, in order. The receiver hashes the other keys itself.
  # Hash 0 is the register of clear(), and must be flagged as deleted.

  keySizes @10 :List(UInt16);      # Constant. The key sizes of the records with a value, in order.
  valueSizes @11 :List(UInt32);    # Constant. The value sizes of the records with a value, in order.
  bytes @12 :Data;
  # For each record with a value: its key, its value, any attributes, and any lineage after its size in 4 bytes.

  largeSizes @13 :List(UInt32);    # Constant. The sizes of the large values (over 256 KiB), in order.
  resumeToken @14 :Data;           # The scan's position after these records. Opaque; at most 520 bytes.

  late @15 :Bool;
  # The records were held back until the receiver's clock admitted them. Watermarks that the sender has
  # reported in the meantime do not apply to these records.

  early @16 :Bool;
  # Live changes that overtake a catch-up, outside any stream. No watermark depends on them.

  wantsReceipt @17 :Bool;          # Requests an immediate Receipt, which paces a catch-up.

  areOrdinary @18 :List(Bool);
  # For each of `hashes`, whether the sender knows that the key is not a kept one. Empty if it knows that of none.
  # Only a member with the sender's lists of keys may rely on this.
}

struct Heartbeat {
  stream @0 :UInt32;
  complete @1 :Bool;    # Ends the catch-up.
  resync @2 :Bool;      # Ends a resync. `gcHorizons` has the horizons that rose over writes not yet scanned.
  answer @3 :Bool;      # The sender wants acknowledgements at once.
  watermarks @4 :Data;  # Stamps. At the end of a catch-up, they add to the watermarks promised at its start.
  gcHorizons @5 :Data;  # Stamps.
  acknowledged @6 :Data;  # Stamps.
  wallMs @7 :UInt64;    # The sender's wall clock, milliseconds since 1970, below 2^48.
  ping @8 :UInt64;      # The sender's steady time in milliseconds.
  pong @9 :UInt64;      # The receiver's last ping, or 0 if there is none to echo.
  heldMs @10 :UInt32;   # How long the sender held the echoed ping.

  lacksValues @11 :Bool;
  # Between neighbours. The sender is full, or has kept only the stub of some value since its
  # previous heartbeat. So its acknowledgements do not show that it holds the values.

  noticed @12 :UInt64;      # If not 0, the sender's followers lack the receiver's later writes.
  skipsFollower @13 :Bool;  # `noticed` leaves out a follower that is late.
  awaitsValue @14 :UInt64;  # The receiver's oldest write whose large value has not arrived.
  slowFollower @15 :Text;   # The name of a follower that has just been slow to acknowledge.
  holdsAll @16 :Bool;       # The sender has room and every value, and needs no hand-over.
  scannedPercent @17 :UInt8;  # How far the sender's catch-up has come.

  keptHorizons @18 :Data;
  # Stamps. Since version 14, the end of a resync has all of the sender's kept horizons.
}

struct Refused {
  # Reports a stamp that is too far ahead. The sender of this message ignores the rest of that stream.

  stream @0 :UInt32;
  stamp @1 :OriginStamp;
  waitMs @2 :UInt32;    # Time until the clock of this message's sender admits the stamp.
}

struct Receipt {
  bytes @0 :UInt64;     # Total size of the frames that the sender has read on this link, headers included.
  sentAt @1 :UInt32;    # The sender's steady clock in milliseconds, which wraps around, or 0.
}

struct Fetch {
  # Requests the values of some versions. Entry i of each list describes version i.

  hashes @0 :List(UInt64);
  asOfs @1 :List(UInt64);
  origins @2 :List(UInt64);  # Never 0, except with `orNewer` if the sender knows no version.
  whole @3 :Bool;            # Requests records with or without a value, which an audit found missing.
  orNewer @4 :Bool;          # A later version of the same key is also acceptable.
}

struct Fetched {
  # Answers a Fetch with values, and with the hashes of the keys that the sender cannot serve.

  missing @0 :List(UInt64);
  records @1 :Records;  # Belongs to no stream. Each record has a value, unless `whole` is set.
  whole @2 :Bool;
}

struct ChunkRequest {
  # Requests one chunk of a large value.

  hash @0 :UInt64;
  asOf @1 :UInt64;
  origin @2 :UInt64;    # Never 0.
  offset @3 :UInt32;    # Offset into the concatenation of key and value.
  begins @4 :Bool;      # Requests `contentHash` in the answer.
}

struct Chunk {
  # Up to 64 KiB of the concatenated key and value, starting at `offset`.

  hash @0 :UInt64;
  asOf @1 :UInt64;
  origin @2 :UInt64;    # Never 0.
  offset @3 :UInt32;
  valueSize @4 :UInt32;
  keySize @5 :UInt16;
  contentHash @6 :UInt64;  # XXH3 of key and value, or 0 if it was not requested.

  bytes @7 :Data;
  # Empty if the sender no longer holds the version. Both sizes are then 0. The value's
  # attributes, if any, follow the bytes of its last chunk.

  precedesRecord @8 :Bool;
  # The chunks of a session come unasked and in order, and then its record in a message of its own.
  # Such a chunk may be shorter than 64 KiB.
}

struct AuditRange {
  # The keys and stamps that an audit compares. See crdt/store/audit.hpp.

  above @0 :UInt64;
  upTo @1 :UInt64;
  slice @2 :UInt32;     # Below 2^sliceBits.
  sliceBits @3 :UInt8;  # At most 32.
  partBits @4 :UInt8;   # At most 8.
}

struct Audit {
  # The sender's checksums (mod 2^128) over parts of a range. Entry i of each list describes one part.

  range @0 :AuditRange;
  key @1 :UInt64;       # The key of the hash function behind the checksums.
  again @2 :Bool;       # These parts differed in the receiver's last audit.
  parts @3 :List(UInt16);  # Ascending, each below 2^partBits.
  sumsHigh @4 :List(UInt64);
  sumsLow @5 :List(UInt64);
}

struct Versions {
  # The sender's records, without values, in the parts that differed twice, or as many records as fit.

  range @0 :AuditRange;
  parts @1 :List(UInt16);
  answer @2 :Bool;      # The sender requests the receiver's versions in the same parts.
  records @3 :Records;  # Belongs to no stream.
}

enum ClaimKind {
  ask @0;               # The sender wants the value or the lease.
  holds @1;             # The sender holds a lease whose grantor is lost.
  ends @2;              # The sender ends its lease or stops waiting.
  granted @3;           # The receiver holds the lease.
  queued @4;            # Another node holds the lease, and the receiver waits.
  value @5;             # Offers a stored value.
  result @6;            # Answers claims with a load's result. Only sent to nodes that have sent a ticket.
}

enum LoadResult {
  none @0;              # No loader ran.
  value @1;             # The loader returned the value in `records`, or else that in `loaded`.
  nothing @2;           # The source has no value.
  failed @3;            # The loader threw.
  withheld @4;          # A loader ran, but its result is not passed on.
}

struct Claim {
  # A message about the lease on loading a key, between a node and an owner of the key in the same region.

  hash @0 :UInt64;
  kind @1 :ClaimKind;
  asOf @2 :UInt64;      # In `ask`: the sender can only use a later version.
  origin @3 :UInt64;    # The origin of that version; 0 if the sender knows of none.
  orSame @4 :Bool;      # The sender can use that version as well.
  isHeld @5 :Bool;      # In `ask`: a lost owner said that another node holds the lease.
  isPassedOn @6 :Bool;  # In `value`: another node has just loaded the value. The sender need not hold it.
  records @7 :Records;  # At most one record, outside any stream, with a value that is not large.

  # Claim in message.hpp describes these fields for each kind.
  ticket @8 :UInt64;
  roundTicket @9 :UInt64;
  lease @10 :UInt64;
  result @11 :LoadResult;
  loaded @12 :Data;     # At most 256 KiB.
}

enum HandoverKind {
  ask @0;               # The sender wants to be offered the values that it owns and may lack.
  draining @1;          # The sender owns no keys from now on.
  offer @2;             # `records` lists versions that the receiver owns, without values.
  last @3;              # An empty offer. The receiver has been offered all that it owns.
  want @4;              # Answers an offer.
  values @5;            # `records` has the wanted values.
  spare @6;             # `records` lists versions to hold, with or without their values.
  lacks @7;             # Answers `spare`, once its large values have arrived.
}

struct Handover {
  # A step in handing values over to a neighbour that has become an owner of their keys.

  kind @0 :HandoverKind;
  band @1 :UInt8;       # In `values` and `offer`: from 0 (most recently used) to 7.
  records @2 :Records;  # Belongs to no stream.

  marks @3 :List(Bool);
  # In `want`: for each offered record, whether its value is wanted. In `lacks`: whether the sender holds
  # neither that value nor a later version. Empty in `spare`. Otherwise, for each of `records`, whether the
  # sender has given up the key, so that the value may displace entries that the receiver owns.

  heldOwners @4 :UInt64;
  heldUpTo @5 :UInt64;
  # In `ask`: the sender already has the values with stamps up to `heldUpTo` that it owns among the owners with
  # the fingerprint `heldOwners`. A receiver whose owners have that fingerprint does not offer those values.
}

struct ListKeys {
  # Asks for one page of the keys that the receiver serves.

  id @0 :UInt64;
  position @1 :UInt64;  # 0, or the `next` of the receiver's previous page.
  count @2 :UInt32;     # From 1 to 2,048.
  prefix @3 :Data;      # At most 32 KiB.
}

struct ListedKey {
  key @0 :Data;
  ttlMs @1 :UInt32;
  valueBytes @2 :UInt32;
  isHash @3 :Bool;
}

struct KeyList {
  # Answers the ListKeys with the same id.

  id @0 :UInt64;
  next @1 :UInt64;      # 0 after the last page.
  entries @2 :List(ListedKey);
}

struct CatchUpNotice {
  # The sender is taking a large catch-up from another region, so its neighbours postpone theirs.
  # A relay that postpones its request also sends this to the writer.

  isComplete @0 :Bool;  # The catch-up has ended. The receiver invites a push from the sender.
  isSettled @1 :Bool;   # The catch-up has run for too long to give way to a new one.
  roundBytes @2 :UInt32;  # The bytes that the catch-up has brought in the last 200 ms.
  declines @3 :Bool;    # To a writer. The sender bootstraps from a neighbour, and is no relay.
}

# The remaining messages pass only between neighbours. Their UInt8 fields hold the enumerators of
# decide_messages.hpp and crdt/store/operation.hpp, numbered from 0 in the order of their declaration.

struct Candidacy {
  # The sender's rank among the deciders of atomic calls.

  rank @0 :UInt8;
  term @1 :UInt32;      # Rises whenever the rank changes.
  yieldsTo @2 :UInt32;  # The receiver's latest term that the sender respects, or 0.
  after @3 :UInt64;     # A lower rank or a yield counts once the sender's writes up to here have arrived.
  isJoining @4 :Bool;   # Confirmations need not wait for the sender.
  standsAside @5 :Bool; # The sender points its callers to its neighbours.
  isCold @6 :Bool;      # The sender has not received its share of the keys yet.
}

struct DecideRequest {
  # Asks a key's decider to execute an operation.

  id @0 :UInt64;
  key @1 :Data;
  condition @2 :UInt8;
  action @3 :UInt8;
  renewal @4 :UInt8;
  keepsExpiry @5 :Bool;
  confirms @6 :Bool;    # The decider is to confirm a resulting write with its neighbours.
  hasLost @7 :Bool;     # The sender could not find the value of the version `lostAsOf` and `lostOrigin`.
  ttlMs @8 :UInt32;     # Never 0. Includes the stale period of `attributes`.
  seen @9 :UInt64;      # Identifies the entry from which the sender computed `value`; 0 if it saw none.
  amount @10 :Int64;
  lostAsOf @11 :UInt64;
  lostOrigin @12 :UInt64;
  value @13 :Data;      # At most 256 KiB.
  attributes @14 :Data; # Of a new entry.
  records @15 :Records; # At most one: the sender's record of the key.

  deadline @16 :UInt64;   # In milliseconds of the receiver's pings; 0 if there is none.
  expires @17 :UInt64;    # The wall time in milliseconds at which the TTL is meant to end, or 0.
  largeBytes @18 :UInt32; # The size of a large value, of which `value` is the part at `offset`; otherwise 0.
  offset @19 :UInt32;

  isSave @20 :Bool;  # The erase of a session is no logout.
  maxTtlMs @21 :UInt32;  # The caller's max_ttl, encoded like ttlMs; 0: that of the receiver.
  spelling @22 :UInt8;     # How `value` spells its number, if the change is an addition; see geolru/spelling.hpp.
  editedFields @23 :Data;  # The fields of a hash that are written or added to; see crdt/lineage/change.hpp.

  # decide_messages.hpp explains the remaining fields.
  holds @24 :Bool;
  isImpatient @25 :Bool;
  needsNoValue @26 :Bool;
  isRepeated @27 :Bool;
  after @28 :UInt64;
}

struct DecideAnswer {
  id @0 :UInt64;
  ruling @1 :UInt8;
  isConfirming @2 :Bool;  # A Confirmation with the same id follows.
  records @3 :Records;    # At most one: the sender's record of the key.
  taken @4 :Data;         # The value that an erase removed. Null if there was none, or if it is large.
  attributes @5 :Data;    # Those of a large value in `records`.
  lineage @6 :Data;       # That of a value which `records` omits.
}

struct Confirmation {
  # Asks the receiver to confirm its write with its other neighbours, or answers that request.

  id @0 :UInt64;
  kind @1 :UInt8;
  write @2 :UInt64;
}

struct Acknowledgements {
  # Asks a neighbour who has acknowledged one of its writes, or reports that.

  awaited @0 :UInt64;  # In a request, the stamp of the receiver's write. 0 in a report.
  byPeer @1 :Data;     # Rows of stamps: peers of the sender, each with its watermark for the sender's origin.
}

struct ReadReport {
  # Tells an owner which of its keys the sender's callers have read from unowned entries.

  hashes @0 :List(UInt64);
}

struct FollowerCall {
  # follower_messages.hpp explains the fields of this struct and the next.

  request @0 :DecideRequest;  # Has the id and the operation, but no value and no records.
  value @1 :Data;
  hashes @2 :List(UInt64);
  kind @3 :UInt8;
  detail @4 :UInt8;
  reach @5 :UInt8;
  aloneIfUnreachable @6 :Bool;
  isAlone @7 :Bool;
  hasFetched @8 :Bool;
  timeoutMs @9 :UInt64;
  number @10 :UInt64;
  time @11 :UInt64;
  loadTimeUs @12 :Int64 = -1;  # Negative if unknown.
  sourceMs @13 :Int64 = -1;    # Negative if the source does not lag.
  goal @14 :UInt8;
  regions @15 :UInt16;
  neighbours @16 :UInt16;
  awaited @17 :UInt64;
  writer @18 :UInt64;          # The origin of an awaited write, or else the late member.
  isSourceReported @19 :Bool;
  keys @20 :List(Data);        # The keys of an erase's `hashes`, or none.
}

struct FollowerUpdate {
  struct Stub {
    hash @0 :UInt64;
    stamp @1 :UInt64;
    origin @2 :UInt64;
    asOf @3 :UInt64;
    ttlMs @4 :UInt32;
    deleted @5 :Bool;
  }

  now @0 :UInt64;
  released @1 :UInt64;
  watermarks @2 :Data;  # Stamps.
  notices @3 :List(Stub);
  epoch @4 :UInt64;
  dropsAll @5 :Bool;
  wantsReads @6 :Bool;
  id @7 :UInt64;
  outcome @8 :UInt8;
  isConfirming @9 :Bool;
  wasAlone @10 :Bool;
  isTaken @11 :Bool;
  hasRow @12 :Bool;
  isValued @13 :Bool;
  write @14 :UInt64;
  writer @15 :UInt64;
  record @16 :Stub;
  key @17 :Data;
  value @18 :Data;
  attributes @19 :Data;
  wallMs @20 :UInt64;  # Below 2^48.
  isCutOff @21 :Bool;
}

struct Repetition {
  # follower_messages.hpp explains the fields.

  id @0 :UInt64;
  deadline @1 :UInt64;
  records @2 :Records;  # Has no large values.
  sentTo @3 :UInt64;
}
