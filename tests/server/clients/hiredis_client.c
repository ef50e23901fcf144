/* Drives hiredis. See ../test_clients.py. */
#include <assert.h>
#include <hiredis/hiredis.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static redisReply* of_type(void* result, int type) {
  redisReply* reply = result;
  assert(reply != NULL && reply->type == type);
  return reply;
}

static void expect_bytes(void* result, const char* bytes, size_t size) {
  const redisReply* reply = of_type(result, REDIS_REPLY_STRING);
  assert(reply->len == size && memcmp(reply->str, bytes, size) == 0);
}

int main(int argc, char** argv) {
  assert(argc == 4);
  signal(SIGPIPE, SIG_IGN);
  redisContext* here = redisConnect("127.0.0.1", atoi(argv[2]));
  redisContext* there = redisConnect("127.0.0.1", atoi(argv[3]));

  of_type(redisCommand(here, "SET a %b", "1\0\r\n", (size_t)4), REDIS_REPLY_STATUS);
  of_type(redisCommand(here, "MSET b 2 c 3"), REDIS_REPLY_STATUS);
  of_type(redisCommand(here, "SET brief 1 PX 200"), REDIS_REPLY_STATUS);
  assert(of_type(redisCommand(here, "WAIT 1 0"), REDIS_REPLY_INTEGER)->integer == 1);
  expect_bytes(redisCommand(there, "GET a"), "1\0\r\n", 4);
  const redisReply* many = of_type(redisCommand(there, "MGET b c d"), REDIS_REPLY_ARRAY);
  expect_bytes(many->element[1], "3", 1);
  of_type(many->element[2], REDIS_REPLY_NIL);
  while (of_type(redisCommand(there, "EXISTS brief"), REDIS_REPLY_INTEGER)->integer != 0) usleep(20000);

  for (int i = 1; i <= 100; ++i) redisAppendCommand(there, "INCR n");
  for (int i = 1; i <= 100; ++i) {
    void* reply = NULL;
    redisGetReply(there, &reply);
    assert(of_type(reply, REDIS_REPLY_INTEGER)->integer == i);
  }

  puts("kill");
  fflush(stdout);
  getchar();
  assert(redisCommand(there, "PING") == NULL && redisReconnect(there) == REDIS_OK);
  expect_bytes(redisCommand(there, "GET a"), "1\0\r\n", 4);
  puts("done");
  return 0;
}
