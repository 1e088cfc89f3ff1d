package devcmd

// This file prints the instructions of "postraft dev --demo". They are the first thing that a newcomer sees, so they fit a terminal
// of 80 by 24 characters, and their commands work when they are pasted all at once.

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"postraft/cmd/internal/devcluster"
	"postraft/dict/tablefile"
)

// printDemo shows a Postfix lookup, and prints what to try next.
func (c *devCommand) printDemo(ctx context.Context, cluster *devcluster.Cluster) {
	c.printRoundTrip(ctx, cluster.Nodes[0], cluster.SecondNode())
	c.printCommands(cluster, demoCommands(cluster))
	c.Printf("Web console: %s", cluster.LoginLink())
	c.Printf("This link logs you in. The console in a node's status asks for a token.")

	var processes []string
	for _, node := range cluster.Agents() {
		processes = append(processes, fmt.Sprintf("%s pid %d", node.Name, node.PID()))
	}
	c.Printf("Agents: %s", strings.Join(processes, ", "))
}

// printRoundTrip writes an alias on one node and reads it on another, in Postfix's protocol. A failure does not end the demo,
// because the user may have made the table read-only in an earlier run, by changing its type.
func (c *devCommand) printRoundTrip(ctx context.Context, writer, reader *devcluster.Node) {
	trip, err := devcluster.MakeRoundTrip(ctx, writer, reader)
	if err != nil {
		c.Warnf("cannot show a Postfix lookup: %v; see %s", err, writer.LogFile)
		return
	}
	c.Printf("Wrote to %s's proxywrite socket: %s -> %s", writer.Name, trip.Key, trip.Written)
	c.Printf("Read from %s's proxymap socket:  %s -> %s", reader.Name, trip.Key, trip.Read)
}

// demoCommands returns the shell commands to try, with the main uses first. None of them asks for confirmation, because the
// question would consume the next pasted line.
func demoCommands(cluster *devcluster.Cluster) []string {
	const table = devcluster.SampleTable
	second := cluster.SecondNode()

	commands := []string{
		devAlias + " put " + table + " help@example.com bob@example.com",
		devAliasOn(second) + " list " + table,
	}
	if postmap, isInstalled := second.PostmapCommand(); isInstalled {
		commands = append(commands, postmap+" -q info@example.com proxy:raft:"+table)
	}

	commands = append(commands, devAlias+" members")
	if cluster.Spare != nil {
		last := cluster.Nodes[len(cluster.Nodes)-1]
		commands = append(commands,
			devAliasOn(last)+" leave --yes",
			devAliasOn(cluster.Spare)+" join "+cluster.Nodes[0].GossipAddress)
	}

	backup := tablefile.ShellQuote(filepath.Join(cluster.Dir, "backup"))
	return append(commands,
		devAlias+" snapshot save "+backup,
		devAlias+" delete "+table+" help@example.com",
		devAlias+" snapshot restore "+backup+" --yes",
		devAlias+" route help@example.com")
}

// devAliasOn returns the start of a command for another node than the first. This --run-dir overrides the one in the shell alias.
func devAliasOn(node *devcluster.Node) string {
	return devAlias + " --run-dir " + tablefile.ShellQuote(node.RunDir)
}
