package hint

// This file translates the commands and flags of etcd and Consul. People who have run those clusters try the same words first, such as
// "member add" or "agent -retry-join", and the spelling alone does not lead to postraft's equivalent.

import (
	"slices"
	"strings"
)

const (
	howToRemoveNode  = `to remove a node, run "postraft leave" on it, or "postraft remove NAME" on a member if it is down`
	howToManageNodes = `"postraft members" lists the nodes; ` + howToAddNode + "; " + howToRemoveNode
)

// ForJoinAddress returns the hint for an argument with which "postraft join" has failed.
func ForJoinAddress(address string) string {
	if strings.Contains(address, "://") {
		return "give HOST:PORT instead of a URL"
	}
	return ""
}

// ForMembersCommand returns the hint for a word that follows "postraft members".
func ForMembersCommand(word string) string {
	switch {
	case isOneOf(word, "add new create join invite"):
		return howToAddNode
	case isOneOf(word, "delete del remove rm drop leave"):
		return howToRemoveNode
	default:
		return "list the nodes with: postraft members"
	}
}

// forClusterCommand translates a top-level command of etcdctl or consul.
func forClusterCommand(word string) string {
	switch strings.ToLower(word) {
	case "member", "operator":
		return howToManageNodes
	case "force-leave":
		return howToRemoveNode
	case "move-leader":
		return "use: postraft transfer-leader NAME"
	case "endpoint":
		return `"postraft status" describes this node, and "postraft members" the others`
	case "kv":
		return "every key belongs to a table; " + howToPut + "; " + howToGet
	default:
		return ""
	}
}

// forClusterFlag translates a flag of etcd or Consul, for a command that has the given flags.
func forClusterFlag(command, typed string, flags []string) string {
	switch {
	case command == "agent":
		return forAgentFlag(typed)
	case command == "snapshot restore" && typed == "data-dir":
		return "a snapshot is restored into a running cluster: start the agents first, and select one with --run-dir"
	case isOneOf(typed, "endpoints http-addr data-dir") && slices.Contains(flags, "run-dir") && !slices.Contains(flags, typed):
		return "select an agent on this host with --run-dir, or one on another host with --api"
	default:
		return ""
	}
}

// forAgentFlag translates a flag of the etcd server or of "consul agent".
func forAgentFlag(typed string) string {
	switch strings.ToLower(typed) {
	case "dev":
		return "run a trial cluster with: postraft dev"
	case "server":
		return "leave it out, because every agent is a server, and may vote unless it has --nonvoter"
	case "node":
		return "use --name"
	case "retry-join":
		return "use --join, which retries until it succeeds"
	case "initial-cluster", "initial-cluster-state":
		return "form a cluster with --bootstrap-expect N and --join HOST, or enter one with --join alone"
	case "listen-peer-urls":
		return "use --bind ADDR:PORT"
	case "encrypt", "initial-cluster-token":
		return `write the output of "postraft keygen" to a private file, and name it with --secret-file`
	default:
		return ""
	}
}
