package cli

// This file has the examples of "postraft agent --help", and sorts its many flags into groups. The flags that a first cluster needs come
// first.

import "github.com/spf13/cobra"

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

// A flagGroup is a section in the help of a command.
type flagGroup struct {
	title string
	names []string // of the flags, in the order in which they are shown
}

// flagGroups returns the sections for the flags of a command. Most have too few flags to need any.
func flagGroups(cmd *cobra.Command) []flagGroup {
	switch commandName(cmd) {
	case "agent":
		return agentFlagGroups()
	case "adopt":
		return adoptFlagGroups()
	default:
		return nil
	}
}

func agentFlagGroups() []flagGroup {
	return []flagGroup{
		{
			title: "This node:",
			names: []string{"name", "config", "data-dir", "run-dir", "secret-file"},
		},
		{
			title: "Forming or joining a cluster:",
			names: []string{"bootstrap-expect", "join", "reset"},
		},
		{
			title: "Network between the nodes:",
			names: []string{"bind", "gossip", "advertise", "heartbeat-timeout", "tls-cert", "tls-key", "tls-ca"},
		},
		{
			title: "Voting and leaving:",
			names: []string{"voters", "nonvoter", "zone", "dead-after", "remove-after", "leave-on-stop", "leave-timeout"},
		},
		{
			title: "Consistency and memory:",
			names: []string{"max-staleness", "stale-recipients", "check-every", "max-memory", "max-table-bytes"},
		},
		{
			title: "Automatic snapshots:",
			names: []string{"snapshot-dir", "snapshot-every", "snapshot-keep", "snapshot-group"},
		},
		{
			title: "Tables from files and databases:",
			names: []string{"watch-file", "watch-option", "source", "source-interval", "no-confirmation", "no-shared-answers"},
		},
		{
			title: "Postfix:",
			names: []string{"postfix-config", "alias", "mirror", "reload-file"},
		},
		{
			title: "Serving Postfix without master(8):",
			names: []string{
				"proxymap-socket", "proxywrite-socket", "proxy-read-maps", "proxy-write-maps", "approve-all-raft",
				"passthrough-read", "passthrough-write", "mail-version",
			},
		},
		{
			title: "Metrics, API and console:",
			names: []string{"http", "api", "api-cert", "api-key", "api-user-header", "api-proxy-secret-file"},
		},
		{
			title: "Logging:",
			names: []string{"log-level", "log-format", "syslog"},
		},
		{
			title: "Checks and service managers:",
			names: []string{"check-config", "check-restart", "supervised"},
		},
	}
}
