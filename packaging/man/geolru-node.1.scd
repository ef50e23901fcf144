geolru-node(1)

# NAME

geolru-node - one node of a geo-distributed LRU cache

# SYNOPSIS

*geolru-node* [_URL_] [_OPTION_...]

# DESCRIPTION

*geolru-node* is a node of a geolru cluster, as each service that uses the library is one. It holds a replica of the cache
and takes commands from its standard input, one a line, until that ends. *help* lists them. Answers go to the standard
output, one line for each command, and the log to the standard error.

The first line of output, *ready=true*, says only that commands are accepted. The node joins in the background, so piped
commands run before it has joined. To wait, repeat *health* until it answers *caught\_up=true* without the problems
*seed\_unreachable* and *refused*. *staleness* prints the library's *age* as *staleness\_ms*, and *age\_of\_all* as
*staleness\_of\_all\_ms*.

With a worker's _URL_, it looks into a cluster as a follower, and copies nothing. The options override the URL.

To join a cluster, *--cluster*, *--max-drift* and the credentials must match those of its nodes.

Without *--listen* and *--seed* it is a local cache. Beyond the loopback it needs *--secret*, *--secret-file*,
*GEOLRU\_SECRET* or *--tls-cert*, or else *--insecure*.

# OPTIONS

@options@
# VALUES

A _SIZE_ is a number of bytes with an optional unit, such as *4096*, *256MB* or *1.5GiB*. All units are powers of 1,024.
A _DURATION_ is written like *250ms*, *30s*, *10min*, *1h30m* or *7d*. Only *0* needs no unit. Units ignore case, and a leading
zero does not make a number octal.

A trace has one request a line: _key_ [_size_ [_ttl_ [_t\_ms_]]], with the size in bytes, the time to live in seconds and the
time in milliseconds since the first request. Spaces, tabs, commas or semicolons separate the columns. A header row may name
them in any order. Blank lines and comments that start with *#* are skipped. The file may be compressed with gzip or zstd.
The replies of *trace* and *replay* have a list of *warnings* if a column, a line or a time is not read as it stands.

# ENVIRONMENT

*GEOLRU\_SECRET*
	The secret of the cluster. It is used only if an address is beyond the loopback and no option gives a secret or certificates
	or allows plain links. If all addresses are on the loopback, it is ignored and links are plain; use *--secret-file* for TLS
	there. Other users can read *--secret* in the list of processes, so prefer *--secret-file*.

The library's other *GEOLRU\_* variables are not read.

# EXAMPLES

To look into a running cluster from its region:

	$ geolru-node --cluster shop --region eu-west --seed cache.internal:7400 --secret-file /run/secrets/cache++
why user:42++
members

To try two regions on one machine, in two terminals:

	$ geolru-node --region eu-west --listen 127.0.0.1:7401++
set greeting hello

	$ geolru-node --region us-east --seed 127.0.0.1:7401++
get greeting

# EXIT STATUS

0 once the input has ended, and another number if the options are wrong or it cannot listen.

# SEE ALSO

*geolru-sim*(1)
