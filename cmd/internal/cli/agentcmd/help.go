package agentcmd

// This file has the examples of "postraft agent --help", and sorts its many flags into groups. The flags that a first cluster needs come
// first.

import "postraft/cmd/internal/cli/app"

// agentExample can be pasted into a shell as it is, up to the production example. A test does that.
const agentExample = `  # A cluster of three on this host, without root, in the current directory:
  (umask 077 && postraft keygen >secret)
  for i in 1 2 3; do
    postraft agent --config /dev/null --name n$i --secret-file secret \
      --data-dir n$i/data --run-dir n$i/run --http "" \
      --bind 127.0.0.1:79${i}0 --gossip 127.0.0.1:79${i}1 \
      --bootstrap-expect 3 --join 127.0.0.1:7911 2>n$i.log &
  done
  until postraft --run-dir n1/run status --ready 2>/dev/null; do sleep 1; done
  postraft --run-dir n1/run members
  # To add a node, start it in the same way, but without --bootstrap-expect.

  # In production, on each of three hosts:
  postraft agent --check-config
  postraft agent --bootstrap-expect 3 --join mx1.example.com,mx2.example.com`

// FlagGroups returns the sections for the flags in "postraft agent --help".
func FlagGroups() []app.FlagGroup {
	return []app.FlagGroup{
		{
			Title: "This node:",
			Names: []string{"name", "config", "data-dir", "run-dir", "secret-file"},
		},
		{
			Title: "Forming or joining a cluster:",
			Names: []string{"bootstrap-expect", "join", "reset"},
		},
		{
			Title: "Network between the nodes:",
			Names: []string{"bind", "gossip", "advertise", "heartbeat-timeout", "tls-cert", "tls-key", "tls-ca"},
		},
		{
			Title: "Voting and leaving:",
			Names: []string{"voters", "nonvoter", "zone", "dead-after", "remove-after", "leave-on-stop", "leave-timeout"},
		},
		{
			Title: "Consistency and memory:",
			Names: []string{"max-staleness", "stale-recipients", "check-every", "max-memory", "max-table-bytes"},
		},
		{
			Title: "Automatic snapshots:",
			Names: []string{"snapshot-dir", "snapshot-every", "snapshot-keep", "snapshot-group"},
		},
		{
			Title: "Tables from files and databases:",
			Names: []string{"watch-file", "watch-option", "source", "source-interval", "no-confirmation", "no-shared-answers"},
		},
		{
			Title: "Postfix:",
			Names: []string{"postfix-config", "alias", "mirror", "reload-file"},
		},
		{
			Title: "Serving Postfix without master(8):",
			Names: []string{
				"proxymap-socket", "proxywrite-socket", "proxy-read-maps", "proxy-write-maps", "approve-all-raft",
				"passthrough-read", "passthrough-write", "mail-version",
			},
		},
		{
			Title: "Metrics, API and console:",
			Names: []string{"http", "api", "api-cert", "api-key", "api-user-header", "api-proxy-secret-file"},
		},
		{
			Title: "Logging:",
			Names: []string{"log-level", "log-format", "syslog"},
		},
		{
			Title: "Checks and service managers:",
			Names: []string{"check-config", "check-restart", "supervised"},
		},
	}
}
