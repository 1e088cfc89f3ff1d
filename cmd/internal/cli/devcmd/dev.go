// Package devcmd implements "postraft dev", which runs a trial cluster on one machine, and says what to try with it.
package devcmd

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/devcluster"
	"postraft/dict/tablefile"
	"postraft/ops/api"
)

const maxDevNodes = 9

// devAlias is the suggested shell alias. It must not shadow a real command, least of all the postraft of a production host.
const devAlias = "prdemo"

type devCommand struct {
	*app.App
	cluster devcluster.Config
}

// New returns the command "postraft dev".
func New(a *app.App) *cobra.Command {
	c := &devCommand{App: a}
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a trial cluster on this machine",
		Long: `Starts the agents n1 to nN as child processes on the loopback interface, and runs until Ctrl-C. It needs no root
privileges, Postfix or configuration. The cluster starts with one sample table, virtual_alias.

With --demo, the cluster holds a small sample site: aliases, recipients, transports, access lists and some history. "postraft
route" follows the site's own main.cf instead of this host's. The command prints a link to the web console, and commands to try.

All files are in DIR, and each node has its sockets in DIR/nI/run. Use the same --dir again to continue with the same tables.
Without --dir, the files are deleted on exit.

The cluster uses consecutive ports from --base-port: three for each node, or in a demo four for each node and one for the console.`,
		Example: `  postraft dev --demo
  postraft dev --nodes 5 --dir /tmp/trial`,
		Args: app.ExactArgs(0),
		RunE: a.RunE(c.run),
	}
	cmd.Flags().IntVar(&c.cluster.Nodes, "nodes", 3, "`number` of nodes, from 1 to 9")
	cmd.Flags().BoolVar(&c.cluster.Demo, "demo", false, "add a sample site and the web console")
	cmd.Flags().StringVar(&c.cluster.Dir, "dir", "", "`directory` for all files (default: a temporary one)")
	cmd.Flags().IntVar(&c.cluster.BasePort, "base-port", 0,
		fmt.Sprintf("first `port` to use (default %d, or the next free range)", devcluster.DefaultBasePort))
	return cmd
}

func (c *devCommand) run(ctx context.Context, _ []string) error {
	if c.cluster.Nodes < 1 || c.cluster.Nodes > maxDevNodes {
		return api.Errorf(api.Usage, "--nodes %d: must be between 1 and %d", c.cluster.Nodes, maxDevNodes)
	}
	c.cluster.Environ = c.Config.Environ
	cluster, err := devcluster.New(c.cluster)
	if err != nil {
		return err
	}
	defer cluster.Close()

	started := time.Now()
	err = cluster.Start(ctx)
	if ctx.Err() != nil {
		// Ctrl-C is the normal way to end this command.
		return nil
	}
	if err != nil {
		return err
	}
	c.printGreeting(cluster, time.Since(started))
	if c.cluster.Demo {
		c.printDemo(ctx, cluster)
	} else {
		c.printExamples(cluster)
		c.printNodes(cluster)
	}
	c.Printf("To see a failover, kill -9 the leader. Ctrl-C stops the cluster.")
	return c.supervise(ctx, cluster)
}

// printGreeting prints the line that scripts wait for.
func (c *devCommand) printGreeting(cluster *devcluster.Cluster, startTime time.Duration) {
	content := "a sample table " + devcluster.SampleTable
	if c.cluster.Demo {
		content = "a sample site"
	}
	c.Printf("%d nodes are up after %v, with %s. Files: %s",
		len(cluster.Nodes), startTime.Round(10*time.Millisecond), content, cluster.Dir)
}

// printExamples prints what to try with a cluster that is not a demo.
func (c *devCommand) printExamples(cluster *devcluster.Cluster) {
	const table = devcluster.SampleTable
	c.PrintBlankLine()
	c.Printf("For a sample site and the web console, add --demo.")
	c.PrintBlankLine()
	c.printCommands(cluster, []string{
		devAlias + " members",
		devAlias + " table list",
		devAlias + " get " + table + " info@example.com",
		devAlias + " put " + table + " help@example.com bob@example.com",
		devAlias + " history",
		cluster.SecondNode().ClientCommand() + " list " + table,
		"curl -s http://" + cluster.Nodes[0].HTTPAddress + "/metrics",
	})
}

// printCommands prints the definition of devAlias, and shell commands that may use it.
func (c *devCommand) printCommands(cluster *devcluster.Cluster, commands []string) {
	first := cluster.Nodes[0]
	c.Printf("Try these commands in another terminal (%s connects to %s):", devAlias, first.Name)
	c.Printf("  alias %s=%s", devAlias, tablefile.ShellQuote(first.ClientCommand()))
	for _, command := range commands {
		c.Printf("  %s", command)
	}
	c.PrintBlankLine()
}

func (c *devCommand) printNodes(cluster *devcluster.Cluster) {
	for _, node := range cluster.Nodes {
		c.Printf("  %s  pid %d  %s/{admin.sock,proxymap,proxywrite}  http://%s/  log %s",
			node.Name, node.PID(), node.RunDir, node.HTTPAddress, node.LogFile)
	}
	c.PrintBlankLine()
}

// supervise reports each node that exits, until ctx ends or none is left.
func (c *devCommand) supervise(ctx context.Context, cluster *devcluster.Cluster) error {
	for range cluster.Agents() {
		select {
		case <-ctx.Done():
			// A second Ctrl-C now ends the process at once.
			signal.Reset(os.Interrupt, syscall.SIGTERM)
			return nil
		case node := <-cluster.Exited():
			c.Printf("%s has ended (%s). Start it again with:", node.Name, node.ExitStatus())
			c.Printf("  %s", node.AgentCommand())
		}
	}
	return api.Errorf(api.NoAgent, "all nodes have exited").Advise("see %s", filepath.Join(cluster.Dir, "n*", "agent.log"))
}
