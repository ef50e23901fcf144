geolru-server(1)

# NAME

geolru-server - a node of a geo-distributed cache that Redis clients can use

# SYNOPSIS

*geolru-server* [*--config* _FILE_] [*--check-config*] [_OPTION_...]

# DESCRIPTION

*geolru-server* is a node of a geolru cluster that speaks RESP2 and RESP3. Every server takes reads and writes, and
replicates the writes to all regions. It has Redis' commands for strings, hashes and keys, scripts, MULTI, WAIT and client-side caching.

Conditional writes, INCR and scripts with one key are atomic within a region. Regions decide independently, so these are no
lock for correctness. The manual in the package geolru-doc lists all differences from Redis.

Without *--listen* and *--seeds* the server is a local cache. It accepts clients beyond the loopback only with a password
or with client certificates.

Each option is also a variable, such as *GEOLRU\_MAX\_CLIENTS*, and a key of the configuration file, such as
*max\_clients*. Options override variables, and variables override the file. Sizes and times need units, such as 256MiB and
10min.

# OPTIONS

@options@
# SIGNALS

*SIGTERM*, *SIGINT*
	Answer the requests already received, hand this node's keys to its neighbours, write the snapshot, and exit.

*SIGHUP*
	Read the certificates and the password files for clients again. A changed password file also applies without
	this signal.

# EXIT STATUS

0 after a signal or a successful check, 2 if the settings are invalid, and 1 after any other failure, such as a port that
is in use or a snapshot that could not be saved.

# FILES

_/etc/geolru/geolru-server.toml_
	The configuration that the systemd unit passes. The unit runs as the user \_geolru, who must be able to read the files
	that the configuration names.

_/var/lib/geolru_
	The snapshot, with that configuration.

_/etc/geolru/NAME.toml_
	The configuration of the unit geolru-server@NAME.service, which runs a member of the cluster NAME. The unit overrides
	the file's *cluster* and *snapshot\_dir*. Each name on a host needs its own ports.

_/var/lib/geolru-server/NAME_, _/run/geolru-server/NAME_
	The snapshot of that unit, and a folder for its Unix socket.

# EXAMPLES

Two regions on one machine:

```
geolru-server --region eu --port 6379 --listen 127.0.0.1:7400 &
geolru-server --region us --port 6380 --seeds 127.0.0.1:7400 &
redis-cli -p 6379 SET greeting hello
redis-cli -p 6380 GET greeting
```

# SEE ALSO

*geolru-node*(1), *redis-cli*(1)
