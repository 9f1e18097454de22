package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"go/parser"
	"go/token"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const modulePath = "github.com/barograph-db/barograph"

// edges are the imports allowed between our packages, each with its reason. Everything not here is
// refused. Paths are below the module's; "storage" is the package storage alone, and "*" is any.
var edges = []struct{ from, to, why string }{
	{"*", "storage/fields", "all formats are made of fields"},
	{"*", "cluster/discover", "targets and Alertmanagers are found alike"},
	{"*", "cluster/discover/kinds", "by the kinds that the build has"},
	{"*", "storage/textfile", "people's files are read alike"},
	{"*", "storage/secretfile", "HTTP clients read password and token files alike"},
	{"*", "storage/yamlfile", "and so is YAML, whose errors are explained"},
	{"*", "storage/backoff", "retries and sleeps work alike everywhere"},
	{"*", "storage/scope", "any package may enforce the scope of a user"},
	{"storage/scope", "storage/series", "it adds labels to series"},

	{"bench", "cluster/loopback", "servers under test have addresses of their own"},
	{"bench", "cluster/placement", "placements are computed for more sizes than can be started"},
	{"bench", "storage/series", "placements are made of shards"},

	{"cmd/barograph", "cluster", "it prints what a node tells of its cluster"},
	{"cmd/barograph", "cmd/barograph/hangup", "SIGHUP must not kill a node that is starting"},
	{"cmd/barograph", "cmd/barograph/node", "the command line starts nodes"},
	{"cmd/barograph", "cmd/barograph/problems", "and what is wrong with it"},
	{"cmd/barograph", "querier/explain", "and prints how answers came about"},
	{"cmd/barograph", "querier", "rules are read as queries are"},
	{"cmd/barograph", "cmd/barograph/scratch", "tests of rules have a database"},
	{"cmd/barograph", "ruler", "a header of the rule API says whether a cluster supports global groups"},
	{"cmd/barograph", "ruler/rules", "it checks rule files, and evaluates them over the past"},
	{"cmd/barograph", "ruler/unittest", "it runs tests of rules"},
	{"cmd/barograph", "storage/series", "of series"},
	{"cmd/barograph", "cmd/barograph/config", "it checks configuration files"},
	{"cmd/barograph", "cmd/barograph/dirimport", "it is the command that imports directories"},
	{"cmd/barograph", "ingest", "limits and reasons for rejections"},
	{"cmd/barograph", "ingest/backup/archive", "the format of backups"},
	{"cmd/barograph", "ingest/backup/bucket", "backups are kept in a bucket"},
	{"cmd/barograph", "ingest/backup/restore", "it is the command that lists, checks and restores backups"},
	{"cmd/barograph", "ingest/bulk", "stored data is imported through that package"},
	{"cmd/barograph", "ingest/catalog", "rule groups, pushed groups, metadata and deletions are carried as a catalog"},
	{"cmd/barograph/config", "cluster/trust", "it parses and validates that package's settings"},
	{"cmd/barograph/config", "ingest/dedup", "it parses and validates that package's settings"},
	{"cmd/barograph/config", "ingest/limit", "it parses and validates that package's settings"},
	{"cmd/barograph/config", "ingest/otlp", "it parses and validates that package's settings"},
	{"cmd/barograph/config", "ingest/push", "it parses and validates that package's settings"},
	{"cmd/barograph/config", "ingest/scrape/job", "it parses and validates that package's settings"},
	{"cmd/barograph/config", "ingest/sender", "it parses and validates that package's settings"},
	{"cmd/barograph/config", "ingest/sender/client", "it parses and validates that package's settings"},
	{"cmd/barograph/config", "querier", "it parses and validates that package's settings"},
	{"cmd/barograph/config", "querier/regions", "it parses and validates that package's settings"},
	{"cmd/barograph/config", "ruler", "it parses and validates that package's settings"},
	{"cmd/barograph/config", "ruler/notify", "it parses and validates that package's settings"},
	{"cmd/barograph/config", "ruler/rules", "it parses and validates that package's settings"},
	{"cmd/barograph/config", "storage", "it parses and validates that package's settings"},
	{"cmd/barograph/config", "storage/series", "the limits of regular expressions"},
	{"cmd/barograph/config", "storage/wal", "it parses and validates that package's settings"},
	{"cmd/barograph/config", "ingest/backup/bucket", "backups are kept in a bucket"},
	{"cmd/barograph/config", "cmd/barograph/access", "users, roles and the table of routes"},

	{"cmd/barograph/node", "cmd/barograph/page", "the node serves its page"},
	{"cmd/barograph/node", "cmd/barograph/problems", "and says what is wrong"},
	{"cmd/barograph/node", "cluster", "the node takes part in a cluster"},
	{"cmd/barograph/node", "cluster/consensus", "whose nodes agree on more than the cluster itself knows of"},
	{"cmd/barograph/node", "cluster/deletions", "what is deleted is deleted everywhere"},
	{"cmd/barograph/node", "cluster/durable", "it records that the node has had users"},
	{"cmd/barograph/node", "cluster/gaps", "and may lack what others have acknowledged"},
	{"cmd/barograph/node", "cluster/move", "shards move to it"},
	{"cmd/barograph/node", "cluster/placement", "whose nodes have IDs"},
	{"cmd/barograph/node", "cluster/repair", "and what its replicas lack is fetched"},
	{"cmd/barograph/node", "cluster/rpc", "and serves what the others ask"},
	{"cmd/barograph/node", "cluster/throttle", "moves and repair share a rate"},
	{"cmd/barograph/node", "cluster/trust", "with certificates and keys from files"},
	{"cmd/barograph/node", "ingest", "the node puts the write path together"},
	{"cmd/barograph/node", "ingest/dedup", "and who of an HA pair is stored"},
	{"cmd/barograph/node", "ingest/intake", "and what its handlers have in common"},
	{"cmd/barograph/node", "ingest/limit", "and its limits"},
	{"cmd/barograph/node", "ingest/follow", "a cluster may be a standby"},
	{"cmd/barograph/node", "ingest/follow/source", "and a region answers its copies"},
	{"cmd/barograph/node", "ingest/follow/wire", "which learn of deletions"},
	{"cmd/barograph/node", "ingest/forward", "writes go to a replica of their shard"},
	{"cmd/barograph/node", "ingest/outbox", "what others could not take is kept"},
	{"cmd/barograph/node", "ingest/admission", "clients wait under overload"},
	{"cmd/barograph/node", "ingest/gather", "small frames share records of the log"},
	{"cmd/barograph/node", "ingest/router", "frames go to their shards' nodes"},
	{"cmd/barograph/node", "ingest/stream", "by streams"},
	{"cmd/barograph/node", "ingest/exposition", "its own metrics are exposed, too"},
	{"cmd/barograph/node", "ingest/otlp", "and mounts the ways in"},
	{"cmd/barograph/node", "ingest/push", "and mounts the ways in"},
	{"cmd/barograph/node", "ingest/push/groups", "whose groups the nodes agree upon"},
	{"cmd/barograph/node", "ingest/remotewrite", "and mounts the ways in"},
	{"cmd/barograph/node", "ingest/scrape", "targets are scraped"},
	{"cmd/barograph/node", "ingest/sender", "the node sends samples by remote write"},
	{"cmd/barograph/node", "ingest/sender/client", "its requests carry the ID of the cluster"},
	{"cmd/barograph/node", "ingest/scrape/job", "as the configuration file says"},
	{"cmd/barograph/node", "ingest/share", "targets and groups are shared among nodes"},
	{"cmd/barograph/node", "ingest/share/lists", "which agree upon the series of groups"},
	{"cmd/barograph/node", "ingest/textimport", "and mounts the ways in"},
	{"cmd/barograph/node", "querier", "the node puts the query path together"},
	{"cmd/barograph/node", "querier/api", "and mounts its API"},
	{"cmd/barograph/node", "querier/leaf", "which asks other nodes"},
	{"cmd/barograph/node", "querier/leaf/wire", "by streams"},
	{"cmd/barograph/node", "querier/plan", "as it sees them"},
	{"cmd/barograph/node", "querier/regions", "and other regions"},
	{"cmd/barograph/node", "ruler", "the node evaluates rules"},
	{"cmd/barograph/node", "ruler/alert", "shows alerts"},
	{"cmd/barograph/node", "ruler/arrival", "notes which samples come"},
	{"cmd/barograph/node", "ruler/assign", "says which nodes there are for it"},
	{"cmd/barograph/node", "ruler/ledger", "has the nodes agree upon them"},
	{"cmd/barograph/node", "ruler/notify", "tells Alertmanagers of them"},
	{"cmd/barograph/node", "ruler/rules", "and reads rule files"},
	{"cmd/barograph/node", "storage", "the node opens the storage"},
	{"cmd/barograph/node", "storage/changes", "a region knows what was changed"},
	{"cmd/barograph/node", "storage/chunk", "what moves is accounted for"},
	{"cmd/barograph/node", "storage/frame", "its own metrics are metadata too"},
	{"cmd/barograph/node", "storage/index", "the index's figures are shown by the API"},
	{"cmd/barograph/node", "storage/series", "its own metrics are series"},
	{"cmd/barograph/node", "storage/wal", "a flag names a mode of the log; its events are logged"},
	{"cmd/barograph/node", "cluster/peers", "it gives features their way to other nodes"},
	{"cmd/barograph/node", "cluster/remote", "it builds the clients for other regions"},
	{"cmd/barograph/node", "cmd/barograph/config", "it reads the settings of the node"},
	{"cmd/barograph/node", "cmd/barograph/server", "it serves HTTP"},
	{"cmd/barograph/node", "ingest/backup", "it runs the backups"},
	{"cmd/barograph/node", "ingest/bulk", "stored data is imported through that package"},
	{"cmd/barograph/node", "ingest/catalog", "rule groups, pushed groups, metadata and deletions are carried as a catalog"},
	{"cmd/barograph/node", "cmd/barograph/access", "users, roles and the table of routes"},
	{"cmd/barograph/node", "cmd/barograph/audit", "changes are written to the audit log"},
	{"cmd/barograph/node", "cmd/barograph/querylog", "queries are written to the query log"},
	{"cmd/barograph/node", "ingest/quota", "it limits the series of users"},
	{"cmd/barograph/node", "cmd/barograph/dashboards", "it serves the dashboards of the web UI"},
	{"cmd/barograph/node", "cmd/barograph/overview", "it serves the summaries of the web UI"},
	{"cmd/barograph/node", "querier/estimate", "backtests say when they have read downsampled data"},
	{"cmd/barograph/node", "ruler/backtest", "it serves backtests of alerting rules"},

	{"cluster", "cluster/consensus", "a cluster agrees on its placement"},
	{"cluster", "cluster/durable", "keeps a node's ID in a file"},
	{"cluster", "cluster/gossip", "knows who is there"},
	{"cluster", "cluster/placement", "decides where shards are"},
	{"cluster", "cluster/rpc", "and reaches its nodes"},
	{"cluster", "cluster/trust", "that it trusts"},
	{"cluster", "storage/diskfull", "what it has forgotten is gone from the disk"},
	{"cluster", "storage/series", "shards are counted"},
	{"cluster", "cluster/peers", "a cluster implements Peers"},
	{"cluster/consensus", "cluster/placement", "a server is a node"},
	{"cluster/consensus", "storage/diskfull", "its log waits when the disk is full"},
	{"cluster/deletions", "cluster/placement", "who has carried one out is a node of a placement"},
	{"cluster/deletions", "storage/series", "which holds shards"},
	{"cluster/durable", "storage/diskfull", "syncs the folder of a file"},
	{"cluster/gaps", "cluster/durable", "keeps the last confirmations in a file"},
	{"cluster/gaps", "cluster/placement", "gaps are of nodes"},
	{"cluster/gaps", "storage/series", "in spans of time"},
	{"cluster/gossip", "cluster/placement", "members are nodes of placements"},
	{"cluster/move", "cluster/durable", "keeps its progress in a file"},
	{"cluster/move", "cluster/placement", "what is to be filled is in the placement"},
	{"cluster/move", "cluster/throttle", "within the rate that is allowed"},
	{"cluster/move", "storage/series", "by shards"},
	{"cluster/peers", "cluster/consensus", "a standalone node is a Raft group of one"},
	{"cluster/peers", "cluster/gossip", "nodes publish entries by gossip"},
	{"cluster/peers", "cluster/placement", "nodes have IDs, and hold shards"},
	{"cluster/peers", "cluster/rpc", "nodes call each other by RPC"},
	{"cluster/placement", "storage/series", "a placement is of shards"},
	{"cluster/repair", "cluster/durable", "keeps what it knows in a file"},
	{"cluster/repair", "cluster/placement", "replicas are in the placement"},
	{"cluster/repair", "cluster/throttle", "within the rate that is allowed"},
	{"cluster/repair", "storage/series", "by shards, whose samples have digests"},
	{"cluster/repair", "cluster/peers", "it reaches other nodes"},
	{"cluster/repair", "cluster/rpc", "it declares RPC methods and reads their errors"},
	{"cluster/rpc", "cluster/placement", "a peer has a node's ID"},

	{"cmd/barograph/problems", "cluster", "most of what is wrong is in the status of the cluster"},
	{"cmd/barograph/problems", "cluster/gaps", "problems are detected from its state"},
	{"cmd/barograph/problems", "cluster/placement", "nodes have IDs, and hold shards"},
	{"cmd/barograph/problems", "cluster/repair", "problems are detected from its state"},
	{"cmd/barograph/problems", "cmd/barograph/config", "it reads the settings of the node"},
	{"cmd/barograph/problems", "ingest", "problems are detected from its state"},
	{"cmd/barograph/problems", "ingest/sender", "remote write destinations may be late or unusable"},
	{"cmd/barograph/problems", "ingest/outbox", "problems are detected from its state"},
	{"cmd/barograph/problems", "ingest/push", "problems are detected from its state"},
	{"cmd/barograph/problems", "ingest/scrape", "problems are detected from its state"},
	{"cmd/barograph/problems", "ingest/share", "problems are detected from its state"},
	{"cmd/barograph/problems", "querier/api", "problems are detected from its state"},
	{"cmd/barograph/problems", "querier/plan", "problems are detected from its state"},
	{"cmd/barograph/problems", "ruler", "problems are detected from its state"},
	{"cmd/barograph/problems", "ruler/ledger", "problems are detected from its state"},
	{"cmd/barograph/problems", "storage", "problems are detected from its state"},
	{"cmd/barograph/problems", "storage/diskfull", "problems are detected from its state"},

	{"cmd/barograph/promdata", "storage/series", "samples of Prometheus are as ours"},
	{"cmd/barograph/promdata", "cmd/barograph/spool", "large imports are sorted in temporary files"},
	{"cmd/barograph/promdata", "storage/chunk", "samples are handled as encoded chunks"},

	{"cmd/barograph/scratch", "querier", "queries are answered as by a node"},
	{"cmd/barograph/scratch", "ruler", "samples are a rule's"},
	{"cmd/barograph/scratch", "storage", "which are stored as by a node"},
	{"cmd/barograph/scratch", "storage/frame", "in frames"},
	{"cmd/barograph/scratch", "storage/series", "of series"},
	{"cmd/barograph/scratch", "storage/wal", "without syncs, since there is no disk"},
	{"cmd/barograph/server", "cluster", "simulations listen on their own network"},
	{"cmd/barograph/server", "cmd/barograph/config", "it reads the settings of the node"},

	{"cmd/barotool", "ingest/push/groups", "lists of pushed series"},
	{"cmd/barotool", "storage", "the kinds of the log's records"},
	{"cmd/barotool", "storage/block", "it prints parts"},
	{"cmd/barotool", "storage/chunk", "their chunks"},
	{"cmd/barotool", "storage/frame", "frames"},
	{"cmd/barotool", "storage/head", "checkpoints of the head"},
	{"cmd/barotool", "storage/keys", "what lies under keys"},
	{"cmd/barotool", "storage/series", "series"},
	{"cmd/barotool", "storage/wal", "and the log's files"},
	{"cmd/barotool", "ingest/catalog", "rule groups, pushed groups, metadata and deletions are carried as a catalog"},

	{"cmd/barograph/dirimport", "cmd/barograph/overlay", "a data directory is opened without changing it"},
	{"cmd/barograph/dirimport", "cmd/barograph/promdata", "it reads the directories of Prometheus"},
	{"cmd/barograph/dirimport", "cmd/barograph/spool", "large imports are sorted in temporary files"},
	{"cmd/barograph/dirimport", "ingest/bulk", "stored data is imported through that package"},
	{"cmd/barograph/dirimport", "ingest/catalog", "rule groups, pushed groups, metadata and deletions are carried as a catalog"},
	{"cmd/barograph/dirimport", "storage", "it reads the directories of Barograph"},
	{"cmd/barograph/dirimport", "storage/bundle", "chunks are transferred in bundles"},
	{"cmd/barograph/dirimport", "storage/chunk", "samples are handled as encoded chunks"},
	{"cmd/barograph/dirimport", "storage/frame", "the types of metadata and exemplars"},
	{"cmd/barograph/dirimport", "storage/series", "labels, fingerprints and time ranges"},
	{"cmd/barograph/dirimport", "storage/wal", "it reads data directories with a WAL"},

	{"cmd/barograph/access", "cmd/barograph/access/oidc", "tokens of an identity provider name users"},
	{"cmd/barograph/access", "cmd/barograph/page", "the addresses of the web page are routes"},

	{"cmd/barograph/dashboards", "docs/grafana", "the web UI draws the files that are shipped for Grafana"},

	{"cmd/barograph/overview", "cluster", "it responds in the format of the API"},
	{"cmd/barograph/overview", "cluster/peers", "it reaches other nodes"},
	{"cmd/barograph/overview", "cluster/rpc", "it declares RPC methods"},
	{"cmd/barograph/overview", "ingest", "it measures the rate of written samples"},
	{"cmd/barograph/overview", "ingest/backup", "it reports the status of the backup"},
	{"cmd/barograph/overview", "ingest/follow/source", "it lists the standbys of the region"},
	{"cmd/barograph/overview", "querier", "it counts active series"},
	{"cmd/barograph/overview", "querier/api", "it counts targets, rules and alerts"},
	{"cmd/barograph/overview", "querier/regions", "it reports the links to other regions"},

	{"ingest", "storage/frame", "the write path ends in a frame"},
	{"ingest", "storage/series", "of series"},
	{"ingest/dedup", "cluster/durable", "keeps elections in a file"},
	{"ingest/dedup", "ingest", "it judges where series come from"},
	{"ingest/dedup", "storage/series", "by their labels"},
	{"ingest/intake", "ingest", "refusals have reasons"},
	{"ingest/intake", "ingest/limit", "bodies are bounded"},
	{"ingest/admission", "ingest", "the gate is an Appender"},
	{"ingest/limit", "ingest", "a limit is an Appender"},
	{"ingest/limit", "storage/frame", "metadata are bounded"},
	{"ingest/outbox", "cluster/placement", "peers have IDs"},
	{"ingest/outbox", "storage/frame", "what is kept is frames"},
	{"ingest/outbox", "storage/diskfull", "it waits when the disk is full"},
	{"ingest/outbox", "storage/series", "of series"},
	{"ingest/quorum", "cluster/placement", "replicas and zones are a placement's"},
	{"ingest/quorum", "storage/series", "and shards are of series"},
	{"ingest/remotewrite", "ingest", "a way in makes batches"},
	{"ingest/remotewrite", "ingest/intake", "of bodies"},
	{"ingest/remotewrite", "ingest/protobuf", "which are protobuf"},
	{"ingest/remotewrite", "storage/frame", "histograms and exemplars are a frame's"},
	{"ingest/remotewrite", "storage/series", "labels are pairs"},
	{"ingest/exposition", "ingest", "what is exposed becomes batches"},
	{"ingest/exposition", "ingest/protobuf", "in messages of protobuf, too"},
	{"ingest/exposition", "storage/frame", "histograms and exemplars are a frame's"},
	{"ingest/exposition", "storage/series", "of series"},
	{"ingest/follow", "cluster/durable", "keeps a node's role in a file"},
	{"ingest/follow", "cluster/throttle", "old samples are copied within a rate"},
	{"ingest/follow", "ingest", "what a region has becomes batches"},
	{"ingest/follow", "ingest/follow/source", "which answers at a path"},
	{"ingest/follow", "ingest/follow/wire", "in messages"},
	{"ingest/follow", "storage/frame", "of frames"},
	{"ingest/follow", "storage/series", "of series"},
	{"ingest/follow", "cluster/peers", "it reaches other nodes"},
	{"ingest/follow", "cluster/placement", "nodes have IDs, and hold shards"},
	{"ingest/follow", "cluster/remote", "a standby reaches its region over HTTP"},
	{"ingest/follow", "cluster/rpc", "it declares RPC methods and reads their errors"},
	{"ingest/follow", "ingest/bulk", "stored data is imported through that package"},
	{"ingest/follow", "ingest/catalog", "rule groups, pushed groups, metadata and deletions are carried as a catalog"},
	{"ingest/follow", "storage/chunk", "samples are handled as encoded chunks"},
	{"ingest/follow/source", "cluster/placement", "changes are of nodes"},
	{"ingest/follow/source", "ingest/follow/wire", "answers are messages"},
	{"ingest/follow/source", "storage/changes", "of what was changed"},
	{"ingest/follow/source", "storage/chunk", "and of chunks"},
	{"ingest/follow/source", "storage/frame", "exemplars and metadata are a frame's"},
	{"ingest/follow/source", "storage/series", "of series"},
	{"ingest/follow/source", "cluster/remote", "responses are streamed with heartbeats"},
	{"ingest/follow/source", "ingest/catalog", "rule groups, pushed groups, metadata and deletions are carried as a catalog"},
	{"ingest/follow/wire", "storage/chunk", "samples are read from chunks"},
	{"ingest/follow/wire", "storage/frame", "and sent in frames"},
	{"ingest/follow/wire", "storage/series", "of series"},
	{"ingest/follow/wire", "storage/zstdpool", "old ones are compressed"},
	{"ingest/follow/wire", "ingest/catalog", "rule groups, pushed groups, metadata and deletions are carried as a catalog"},
	{"ingest/forward", "cluster/placement", "coordinators are replicas in the placement"},
	{"ingest/forward", "ingest", "it forwards parts of batches"},
	{"ingest/forward", "storage/frame", "whose histograms are encoded as in a frame"},
	{"ingest/forward", "storage/series", "by the shards of their series"},
	{"ingest/forward", "cluster/peers", "it reaches other nodes"},
	{"ingest/forward", "cluster/rpc", "it declares RPC methods and reads their errors"},
	{"ingest/gather", "storage/frame", "it puts frames together"},
	{"ingest/otlp", "ingest", "a way in makes batches"},
	{"ingest/otlp", "ingest/intake", "of bodies"},
	{"ingest/otlp", "ingest/protobuf", "which are protobuf"},
	{"ingest/otlp", "storage/frame", "histograms and exemplars are a frame's"},
	{"ingest/otlp", "storage/series", "labels are pairs"},
	{"ingest/push", "cluster/placement", "whose owners are nodes"},
	{"ingest/push", "ingest", "a way in makes batches"},
	{"ingest/push", "ingest/exposition", "of what jobs expose"},
	{"ingest/push", "ingest/intake", "in bodies"},
	{"ingest/push", "ingest/scrape/job", "with the labels of the job that scrapes the push port"},
	{"ingest/push", "ingest/protobuf", "it counts the series of a protobuf push before decoding it"},
	{"ingest/push", "ingest/push/groups", "whose series are listed"},
	{"ingest/push", "storage/frame", "histograms and exemplars are a frame's"},
	{"ingest/push", "storage/series", "of series"},
	{"ingest/push", "cluster/peers", "it reaches other nodes"},
	{"ingest/push", "cluster/rpc", "it declares RPC methods and reads their errors"},
	{"ingest/push", "ingest/share", "each group has one owner"},
	{"ingest/push", "ingest/share/lists", "the lists of series are replicated"},
	{"ingest/push", "ingest/catalog", "rule groups, pushed groups, metadata and deletions are carried as a catalog"},
	{"ingest/push/groups", "cluster/durable", "lists are kept in a file"},
	{"ingest/push/groups", "storage/series", "of series"},
	{"ingest/scrape", "ingest", "a way in makes batches"},
	{"ingest/scrape", "ingest/exposition", "of what targets expose"},
	{"ingest/scrape", "ingest/scrape/job", "as jobs say"},
	{"ingest/scrape", "storage/frame", "metadata are a frame's"},
	{"ingest/scrape/job", "storage/series", "targets have labels as series do"},
	{"ingest/scrape", "ingest/share", "nodes compare their jobs and the state of their discoveries"},
	{"ingest/sender", "cluster/peers", "it reaches other nodes"},
	{"ingest/sender", "cluster/placement", "nodes have IDs, and hold shards"},
	{"ingest/sender", "cluster/rpc", "it declares an RPC method"},
	{"ingest/sender", "ingest/follow", "it keeps its backlogs and cursor as a standby does"},
	{"ingest/sender", "ingest/follow/source", "it reads changes and samples as the primary of a standby does"},
	{"ingest/sender", "ingest/follow/wire", "work is divided into the same partitions and time ranges"},
	{"ingest/sender", "ingest/sender/client", "each destination has a client"},
	{"ingest/sender", "ingest/share", "partitions are assigned to nodes as targets are"},
	{"ingest/sender", "storage/changes", "stamps say which writes it has seen"},
	{"ingest/sender", "storage/chunk", "samples are read as encoded chunks"},
	{"ingest/sender", "storage/frame", "it sends exemplars and metadata"},
	{"ingest/sender", "storage/series", "labels, fingerprints, shards and time ranges"},
	{"ingest/sender/client", "ingest", "it recognizes the error with which a cluster refuses its own requests"},
	{"ingest/sender/client", "ingest/protobuf", "requests are protobuf"},
	{"ingest/sender/client", "ingest/remotewrite", "the receiver defines the header that carries the cluster ID"},
	{"ingest/sender/client", "storage/frame", "it encodes exemplars and metadata"},
	{"ingest/sender/client", "storage/series", "it relabels and encodes labels"},
	{"ingest/share", "cluster/placement", "whose owners are nodes"},
	{"ingest/share", "cluster/peers", "it reaches other nodes"},
	{"ingest/share", "cluster/rpc", "it declares RPC methods and reads their errors"},
	{"ingest/share", "ingest/scrape/job", "targets are divided among the nodes"},
	{"ingest/share", "ingest/share/lists", "a cluster with pushed groups spreads changes faster"},
	{"ingest/stream", "cluster/placement", "streams come from nodes"},
	{"ingest/stream", "storage/frame", "they carry frames"},
	{"ingest/stream", "storage/series", "of series"},
	{"ingest/router", "cluster/placement", "it routes by the placement"},
	{"ingest/router", "ingest", "it is a Store over this node's, and refuses by reasons"},
	{"ingest/router", "ingest/gather", "a coordinator batches small frames"},
	{"ingest/router", "ingest/quorum", "it waits until enough replicas have acknowledged"},
	{"ingest/router", "storage/frame", "it splits frames"},
	{"ingest/router", "storage/series", "by the fingerprints of series"},
	{"ingest/textimport", "ingest", "a way in makes batches"},
	{"ingest/textimport", "ingest/intake", "of bodies"},
	{"ingest/textimport", "storage/frame", "histograms and exemplars are a frame's"},
	{"ingest/textimport", "storage/series", "labels are pairs"},

	{"ingest/backup", "cluster/peers", "it reaches the other nodes"},
	{"ingest/backup", "cluster/placement", "node IDs and replicas"},
	{"ingest/backup", "cluster/rpc", "it has methods for other nodes"},
	{"ingest/backup", "ingest/backup/archive", "the format of backups"},
	{"ingest/backup", "ingest/backup/bucket", "backups are kept in a bucket"},
	{"ingest/backup", "ingest/catalog", "rule groups, pushed groups, metadata and deletions are carried as a catalog"},
	{"ingest/backup", "ingest/follow", "it shares the cursor of a standby"},
	{"ingest/backup", "ingest/follow/source", "it learns of changes as a standby does"},
	{"ingest/backup", "ingest/follow/wire", "partitions and their digests"},
	{"ingest/backup", "storage/bundle", "chunks are transferred in bundles"},
	{"ingest/backup", "storage/chunk", "samples are handled as encoded chunks"},
	{"ingest/backup", "storage/series", "labels, fingerprints and time ranges"},

	{"ingest/backup/archive", "ingest/backup/bucket", "backups are kept in a bucket"},
	{"ingest/backup/archive", "ingest/catalog", "rule groups, pushed groups, metadata and deletions are carried as a catalog"},
	{"ingest/backup/archive", "ingest/follow/wire", "partitions and their digests"},
	{"ingest/backup/archive", "storage/bundle", "chunks are transferred in bundles"},
	{"ingest/backup/archive", "storage/chunk", "samples are handled as encoded chunks"},
	{"ingest/backup/archive", "storage/series", "labels, fingerprints and time ranges"},
	{"ingest/backup/archive", "storage/zstdpool", "its data is compressed"},

	{"ingest/backup/bucket/buckettest", "cluster/loopback", "servers under test have addresses of their own"},
	{"ingest/backup/bucket/buckettest", "ingest/backup/bucket", "backups are kept in a bucket"},
	{"ingest/backup/bucket/buckettest", "storage/storagetest/testenv", "its servers may not be installed"},

	{"ingest/backup/restore", "ingest/backup/archive", "the format of backups"},
	{"ingest/backup/restore", "ingest/backup/bucket", "backups are kept in a bucket"},
	{"ingest/backup/restore", "ingest/catalog", "rule groups, pushed groups, metadata and deletions are carried as a catalog"},
	{"ingest/backup/restore", "storage/bundle", "chunks are transferred in bundles"},
	{"ingest/backup/restore", "storage/chunk", "samples are handled as encoded chunks"},
	{"ingest/backup/restore", "storage/series", "labels, fingerprints and time ranges"},

	{"ingest/bulk", "cluster/peers", "it reaches the other nodes"},
	{"ingest/bulk", "cluster/placement", "node IDs and replicas"},
	{"ingest/bulk", "cluster/rpc", "it has methods for other nodes"},
	{"ingest/bulk", "ingest", "limits and reasons for rejections"},
	{"ingest/bulk", "ingest/intake", "request bodies are read within the limits of writes"},
	{"ingest/bulk", "ingest/limit", "memory counts towards the limits of writes"},
	{"ingest/bulk", "ingest/quorum", "an import needs the quorum of a write"},
	{"ingest/bulk", "storage/bundle", "chunks are transferred in bundles"},
	{"ingest/bulk", "storage/chunk", "samples are handled as encoded chunks"},
	{"ingest/bulk", "storage/series", "labels, fingerprints and time ranges"},

	{"ingest/catalog", "cluster/durable", "it keeps small files"},
	{"ingest/catalog", "cluster/peers", "it reaches the other nodes"},
	{"ingest/catalog", "cluster/placement", "node IDs and replicas"},
	{"ingest/catalog", "cluster/rpc", "it has methods for other nodes"},
	{"ingest/catalog", "ingest", "limits and reasons for rejections"},
	{"ingest/catalog", "ingest/intake", "request bodies are read within the limits of writes"},
	{"ingest/catalog", "ingest/push/groups", "the lists of pushed series"},
	{"ingest/catalog", "storage/diskfull", "it syncs directories"},
	{"ingest/catalog", "storage/frame", "the types of metadata and exemplars"},
	{"ingest/catalog", "storage/series", "labels, fingerprints and time ranges"},

	{"ingest/quota", "cluster/placement", "node IDs and replicas"},
	{"ingest/quota", "ingest", "limits and reasons for rejections"},
	{"ingest/quota", "storage/series", "labels, fingerprints and time ranges"},

	{"querier", "cluster/placement", "nodes have identities"},
	{"querier", "querier/cache", "the engine keeps results of range queries"},
	{"querier", "querier/estimate", "promql reads estimates of downsampled samples"},
	{"querier", "querier/eval", "the engine evaluates over columns"},
	{"querier", "querier/explain", "says by what it was answered"},
	{"querier", "querier/fanout", "asks nodes"},
	{"querier", "querier/leaf", "this one by a call"},
	{"querier", "querier/leaf/wire", "it answers other nodes within its limits"},
	{"querier", "querier/merge", "joins what they answer"},
	{"querier", "querier/plan", "by a plan"},
	{"querier", "storage/changes", "results are kept until samples are changed"},
	{"querier", "storage/cardinality", "it counts what series have"},
	{"querier", "storage/chunk", "answers are chunks"},
	{"querier", "storage/frame", "exemplars and metadata are a frame's"},
	{"querier", "storage/series", "questions are selectors"},
	{"querier/api", "querier", "the API asks the engine"},
	{"querier/api", "querier/empty", "why there is no answer, too"},
	{"querier/api", "querier/explain", "answers may be explained"},
	{"querier/api", "storage/cardinality", "and shows it"},
	{"querier/api", "storage/frame", "exemplars and metadata are a frame's"},
	{"querier/api", "storage/series", "federation reads series"},
	{"querier/api", "cluster/peers", "it reaches other nodes"},
	{"querier/api", "cluster/placement", "nodes have IDs, and hold shards"},
	{"querier/cache", "cluster/placement", "what was changed is known by node"},
	{"querier/cache", "querier/estimate", "notes about estimates concern the oldest steps"},
	{"querier/cache", "querier/partial", "values are columns"},
	{"querier/cache", "storage/changes", "a step goes once it sees a change"},
	{"querier/cache", "storage/series", "in a span of time"},
	{"querier/estimate", "storage/chunk", "estimates come from windows"},
	{"querier/estimate", "storage/series", "and are samples"},
	{"querier/eval", "querier/estimate", "steps inside windows need estimates"},
	{"querier/eval", "querier/partial", "series are added to partial aggregates"},
	{"querier/eval", "storage/chunk", "columns come from chunks"},
	{"querier/eval", "storage/series", "of series"},
	{"querier/explain", "querier/leaf", "nodes say what they did"},
	{"querier/explain", "querier/plan", "as a plan asked them to"},
	{"querier/explain", "storage/chunk", "how long series take to read"},
	{"querier/fanout", "cluster/placement", "nodes may lack samples"},
	{"querier/fanout", "querier/explain", "it says whom it asks"},
	{"querier/fanout", "querier/leaf", "a node is asked through its leaf"},
	{"querier/fanout", "querier/merge", "several answer in the place of one"},
	{"querier/fanout", "querier/plan", "as the plan says"},
	{"querier/fanout", "storage/cardinality", "answers may be counts of what series have"},
	{"querier/fanout", "storage/changes", "responses carry stamps for the result cache"},
	{"querier/fanout", "storage/chunk", "answers are chunks"},
	{"querier/fanout", "storage/frame", "exemplars and metadata are a frame's"},
	{"querier/fanout", "storage/series", "questions are selectors"},
	{"querier/leaf", "cluster/placement", "a request may name other replicas to merge"},
	{"querier/leaf", "querier/eval", "which may compute over what it holds"},
	{"querier/leaf", "storage/changes", "a node tells what was changed"},
	{"querier/leaf", "storage/cardinality", "it counts what series have"},
	{"querier/leaf", "storage/chunk", "answers are chunks"},
	{"querier/leaf", "storage/frame", "exemplars and metadata are a frame's"},
	{"querier/leaf", "storage/series", "questions are selectors"},
	{"querier/leaf/wire", "querier/eval", "which is sent expressions"},
	{"querier/leaf/wire", "querier/leaf", "another node is a leaf's"},
	{"querier/leaf/wire", "querier/partial", "and answers with partial aggregates"},
	{"querier/leaf/wire", "storage/changes", "and tell what was changed"},
	{"querier/leaf/wire", "storage/cardinality", "or with counts of what series have"},
	{"querier/leaf/wire", "storage/chunk", "answers are chunks"},
	{"querier/leaf/wire", "storage/frame", "exemplars and metadata are a frame's"},
	{"querier/leaf/wire", "storage/series", "questions are selectors"},
	{"querier/leaf/wire", "storage/zstdpool", "and much of it is compressed"},
	{"querier/merge", "storage/chunk", "it joins chunks"},
	{"querier/merge", "storage/series", "of series"},
	{"querier/partial", "storage/chunk", "partial aggregates are packed like chunks"},
	{"querier/partial", "storage/series", "groups have labels"},
	{"querier/plan", "cluster/placement", "a plan reads replicas"},
	{"querier/plan", "storage/series", "a plan covers shards"},
	{"querier/queriertest", "cluster/placement", "tests have clusters"},
	{"querier/queriertest", "querier", "a storage for tests of the engine"},
	{"querier/queriertest", "querier/leaf", "which is a leaf's"},
	{"querier/queriertest", "querier/leaf/wire", "whose nodes ask each other"},
	{"querier/queriertest", "querier/plan", "as plans say"},
	{"querier/queriertest", "storage/cardinality", "it counts what series have"},
	{"querier/queriertest", "storage/chunk", "and answers in chunks"},
	{"querier/queriertest", "storage/frame", "exemplars and metadata are a frame's"},
	{"querier/queriertest", "storage/series", "of series"},
	{"querier/regions", "cluster/placement", "each region has shards of a placement"},
	{"querier/regions", "querier", "an engine evaluates over regions"},
	{"querier/regions", "querier/eval", "or their parts of an expression"},
	{"querier/regions", "querier/fanout", "which are asked as nodes"},
	{"querier/regions", "querier/leaf", "each through its leaf"},
	{"querier/regions", "querier/leaf/wire", "with the messages of nodes"},
	{"querier/regions", "querier/plan", "as a plan says"},
	{"querier/regions", "storage/cardinality", "answers may be counts of what series have"},
	{"querier/regions", "storage/chunk", "or chunks"},
	{"querier/regions", "storage/frame", "or exemplars and metadata"},
	{"querier/regions", "storage/series", "of series with one more label"},
	{"querier/regions", "cluster/remote", "other regions are reached over HTTP"},

	{"ruler", "ruler/alert", "rules come to alerts"},
	{"ruler", "ruler/arrival", "and wait for samples"},
	{"ruler", "ruler/assign", "groups are given to nodes"},
	{"ruler", "ruler/ledger", "by agreement"},
	{"ruler", "ruler/rules", "rules have been read"},
	{"ruler/alert", "ruler/rules", "alerts are of rules"},
	{"ruler/alert", "storage/series", "regular expressions in templates have the limits of queries"},
	{"ruler/arrival", "cluster/peers", "it reaches other nodes"},
	{"ruler/arrival", "cluster/placement", "nodes have IDs, and hold shards"},
	{"ruler/arrival", "cluster/rpc", "it declares RPC methods and reads their errors"},
	{"ruler/assign", "ruler/rules", "groups have keys"},
	{"ruler/ledger", "ruler/alert", "alerts are agreed upon"},
	{"ruler/ledger", "ruler/rules", "by rule"},
	{"ruler/unittest", "ruler", "tests run what nodes run"},
	{"ruler/unittest", "ruler/alert", "they look at alerts"},
	{"ruler/unittest", "ruler/rules", "of rules"},

	{"ruler/backtest", "ruler", "it finds existing rules, and expands their templates as the ruler does"},
	{"ruler/backtest", "ruler/alert", "it runs the state machine of alerts"},
	{"ruler/backtest", "ruler/rules", "it parses and validates rules"},

	{"storage", "storage/block", "the storage flushes into parts"},
	{"storage", "storage/changes", "remembers what was changed"},
	{"storage", "storage/cardinality", "counts what series have"},
	{"storage", "storage/chunk", "of chunks"},
	{"storage", "storage/frame", "takes frames"},
	{"storage", "storage/head", "holds the newest in memory"},
	{"storage", "storage/index", "and its figures"},
	{"storage", "storage/keys", "knows its own keys"},
	{"storage", "storage/diskfull", "waits when the disk is full"},
	{"storage", "storage/series", "answers selectors"},
	{"storage", "storage/zstdpool", "compresses checkpoints"},
	{"storage", "storage/wal", "and logs"},
	{"storage/block", "storage/chunk", "a part holds chunks"},
	{"storage/block", "storage/index", "and an index"},
	{"storage/block", "storage/keys", "under keys"},
	{"storage/block", "storage/diskfull", "it knows the format of all stores on Pebble"},
	{"storage/block", "storage/series", "of series"},
	{"storage/changes", "storage/series", "changes are in spans of time"},
	{"storage/chunk", "storage/delta", "open chunks have differences"},
	{"storage/chunk", "storage/series", "a chunk is of a series"},
	{"storage/frame", "storage/delta", "the log has differences"},
	{"storage/frame", "storage/series", "a frame addresses series"},
	{"storage/frame", "storage/zstdpool", "and compresses their labels"},
	{"storage/head", "storage/changes", "what is put in is told"},
	{"storage/head", "storage/chunk", "the head holds chunks"},
	{"storage/head", "storage/cardinality", "counts what series have"},
	{"storage/head", "storage/frame", "takes frames"},
	{"storage/head", "storage/index", "has an index"},
	{"storage/head", "storage/series", "of series"},
	{"storage/index", "storage/cardinality", "it knows best what series have"},
	{"storage/index", "storage/series", "an index is of series"},
	{"storage/keys", "storage/series", "a key names a shard"},
	{"storage/storagetest", "storage/chunk", "the oracle answers in chunks"},
	{"storage/storagetest", "storage/frame", "and takes frames"},
	{"storage/storagetest", "storage/series", "of series"},
	{"storage/storagetest/bubble", "storage/zstdpool", "what a process shares is made outside of bubbles"},

	{"storage/bundle", "storage/chunk", "samples are handled as encoded chunks"},
	{"storage/bundle", "storage/series", "labels, fingerprints and time ranges"},
	{"storage/bundle", "storage/zstdpool", "its data is compressed"},
}

// forbidden are imports that no package of ours may have outside tests, directly or through
// others: they link the clients of a dozen clouds, or a second storage.
var forbidden = []string{
	"github.com/prometheus/prometheus/config",
	"github.com/prometheus/prometheus/discovery",
	"github.com/prometheus/prometheus/notifier",
	"github.com/prometheus/prometheus/rules",
	"github.com/prometheus/prometheus/scrape",
	"github.com/prometheus/prometheus/storage/remote",
	"github.com/prometheus/prometheus/tsdb", // Its parts below are small and fine.
	"github.com/prometheus/prometheus/web",
	"github.com/aws/", "github.com/Azure/", "cloud.google.com/", "google.golang.org/api/", "k8s.io/",
}

var allowedDespite = []string{
	"github.com/prometheus/prometheus/tsdb/chunkenc",
	"github.com/prometheus/prometheus/tsdb/chunks",
	"github.com/prometheus/prometheus/tsdb/encoding",
	"github.com/prometheus/prometheus/tsdb/fileutil",
	"github.com/prometheus/prometheus/tsdb/index",
	"github.com/prometheus/prometheus/tsdb/record",
	"github.com/prometheus/prometheus/tsdb/tombstones",

	// Targets and Alertmanagers are found by these. What Prometheus' discovery links of Kubernetes is its
	// metrics and log, not its clients.
	"github.com/prometheus/prometheus/discovery",
	"github.com/prometheus/prometheus/discovery/consul",
	"github.com/prometheus/prometheus/discovery/dns",
	"github.com/prometheus/prometheus/discovery/file",
	"github.com/prometheus/prometheus/discovery/http",
	"github.com/prometheus/prometheus/discovery/refresh",
	"github.com/prometheus/prometheus/discovery/targetgroup",
	"k8s.io/apimachinery/pkg/util/runtime",
	"k8s.io/apimachinery/pkg/util/sets",
	"k8s.io/client-go/tools/metrics",
	"k8s.io/client-go/util/workqueue",
	"k8s.io/klog/v2",
	"k8s.io/klog/v2/internal/buffer",
	"k8s.io/klog/v2/internal/clock",
	"k8s.io/klog/v2/internal/dbg",
	"k8s.io/klog/v2/internal/serialize",
	"k8s.io/klog/v2/internal/severity",
	"k8s.io/klog/v2/internal/sloghandler",
	"k8s.io/klog/v2/internal/verbosity",
	"k8s.io/klog/v2/textlogger",
	"k8s.io/utils/clock",
}

// testOnly are packages that only tests import, and that may import what tests may.
var testOnly = []string{
	"cluster/simnet", "cluster/trust/trusttest", "cmd/barograph/access/oidc/oidctest", "cmd/barograph/e2e/flinktest",
	"ingest/backup/bucket/buckettest", "querier/queriertest", "storage/storagetest", "storage/storagetest/testenv",
}

type listedPackage struct {
	ImportPath, Name, Doc string
	GoFiles, Imports      []string
}

// goList runs go list in the module's root.
func goList(t *testing.T, args ...string) []listedPackage {
	t.Helper()
	cmd := exec.Command("go", append([]string{"list", "-json=ImportPath,Name,Doc,GoFiles,Imports"}, args...)...)
	cmd.Dir = "../.."
	out, err := cmd.Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		t.Fatalf("go list: %s", exit.Stderr)
	}
	require.NoError(t, err)
	var pkgs []listedPackage
	for dec := json.NewDecoder(bytes.NewReader(out)); ; {
		var p listedPackage
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return pkgs
		} else if err != nil {
			t.Fatal(err)
		}
		pkgs = append(pkgs, p)
	}
}

func TestImportEdges(t *testing.T) {
	testenv.NoRace(t)
	allowed := map[[2]string]bool{}
	for _, e := range edges {
		require.NotEmpty(t, e.why, "%s -> %s", e.from, e.to)
		require.False(t, allowed[[2]string{e.from, e.to}], "%s -> %s is listed twice", e.from, e.to)
		allowed[[2]string{e.from, e.to}] = true
	}
	for _, p := range goList(t, "./...") {
		from := strings.TrimPrefix(p.ImportPath, modulePath+"/")
		for _, imp := range p.Imports {
			if to, ours := strings.CutPrefix(imp, modulePath+"/"); ours && !allowed[[2]string{from, to}] && !allowed[[2]string{"*", to}] {
				t.Errorf("%s imports %s, which is not among the allowed edges", from, to)
			}
		}
	}
}

// layers has the top-level folders that the packages of each folder may import, besides their own.
var layers = map[string][]string{
	"storage": {},
	"cluster": {"storage"},
	"ingest":  {"storage", "cluster"},
	"querier": {"storage", "cluster"},
	"ruler":   {"storage", "cluster"},
	"bench":   {"storage", "cluster"},
	"cmd":     {"storage", "cluster", "ingest", "querier", "ruler", "docs"}, // Docs has the dashboards.
}

// No edge breaks the layers, so the list can't be extended to allow one that does.
func TestImportLayers(t *testing.T) {
	for _, p := range goList(t, "./...") {
		from := strings.TrimPrefix(p.ImportPath, modulePath+"/")
		folder, _, _ := strings.Cut(from, "/")
		for _, imp := range p.Imports {
			to, ours := strings.CutPrefix(imp, modulePath+"/")
			other, _, _ := strings.Cut(to, "/")
			switch {
			case !ours || other == folder:
			case !slices.Contains(layers[folder], other):
				t.Errorf("%s imports %s: nothing in %s may import from %s", from, to, folder, other)
			case folder != "cmd" && to == other:
				t.Errorf("%s imports package %s: declare an interface, or use cluster/peers", from, to)
			}
		}
	}
}

// Package node only wires. RPC methods belong to the packages of their features.
func TestImportsOfNode(t *testing.T) {
	files, err := filepath.Glob("node/*.go")
	require.NoError(t, err)
	var withRPC []string
	for _, name := range files {
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ImportsOnly)
		require.NoError(t, err)
		for _, imp := range f.Imports {
			if imp.Path.Value == strconv.Quote(modulePath+"/cluster/rpc") && !strings.HasSuffix(name, "_test.go") {
				withRPC = append(withRPC, filepath.Base(name))
			}
		}
	}
	require.Equal(t, []string{"cluster.go"}, withRPC, "only the cluster wiring may import cluster/rpc")
}

func TestImportsOfOthers(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	for _, p := range goList(t, "-deps", "./cmd/...") {
		if slices.Contains(allowedDespite, p.ImportPath) {
			continue
		}
		for _, f := range forbidden {
			if p.ImportPath == strings.TrimSuffix(f, "/") || strings.HasPrefix(p.ImportPath, strings.TrimSuffix(f, "/")+"/") {
				t.Errorf("%s is linked into the binary", p.ImportPath)
			}
		}
	}
	for _, p := range goList(t, "./...") {
		from := strings.TrimPrefix(p.ImportPath, modulePath+"/")
		for _, to := range testOnly {
			if slices.Contains(p.Imports, modulePath+"/"+to) && !slices.Contains(testOnly, from) {
				t.Errorf("%s imports %s, which is for tests", from, to)
			}
		}
	}
}

// Every package says in doc.go what it is for.
func TestDocsOfPackages(t *testing.T) {
	testenv.NoRace(t)
	for _, p := range goList(t, "./...") {
		if len(p.GoFiles) == 0 {
			continue
		}
		if !slices.Contains(p.GoFiles, "doc.go") || p.Doc == "" {
			t.Errorf("%s has no doc.go with a package comment", p.ImportPath)
		}
	}
}
