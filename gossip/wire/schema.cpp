// gossip/wire/schema.cpp – compiles the generated code as a system header, exempt from our warnings.
#include <message.capnp.c++>
