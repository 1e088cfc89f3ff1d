package cli

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/devcluster"
	"postraft/ops/adopt"
	"postraft/ops/api"
)

const maxDevNodes = 9

// devCommand implements "postraft dev".
type devCommand struct {
	*app
	cluster devcluster.Config
}

func newDevCommand(a *app) *cobra.Command {
	c := &devCommand{app: a}
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a trial cluster with a sample table on this machine, until Ctrl-C",
		Long: `Starts the agents n1 to nN as child processes on the loopback interface. It needs no root, Postfix or configuration.

All files are below DIR: one secret, and for each node nI/data, nI/agent.log, and nI/run with the sockets admin.sock,
handoff.sock, proxymap and proxywrite. All raft tables are approved on these sockets. Without --dir, a temporary directory is
used and deleted afterwards.

With the base port P, node I listens on the ports P+2I-2 and P+2I-1, and serves its metrics and status page on P+2N+I-1.`,
		Args: exactArgs(0),
		RunE: a.runE(c.run),
	}
	cmd.Flags().IntVar(&c.cluster.Nodes, "nodes", 3, "number of nodes")
	cmd.Flags().StringVar(&c.cluster.Dir, "dir", "", "`directory` for all files (default: a temporary one)")
	cmd.Flags().IntVar(&c.cluster.BasePort, "base-port", 0,
		fmt.Sprintf("first port (default %d, or the next free range)", devcluster.DefaultBasePort))
	return cmd
}

func (c *devCommand) run(ctx context.Context, _ []string) error {
	if c.cluster.Nodes < 1 || c.cluster.Nodes > maxDevNodes {
		return api.Errorf(api.Usage, "--nodes %d: want 1 to %d", c.cluster.Nodes, maxDevNodes)
	}
	c.cluster.Environ = c.config.Environ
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
	c.printExamples(cluster, time.Since(started))
	return c.supervise(ctx, cluster)
}

// printExamples prints commands to try, and where the nodes are.
func (c *devCommand) printExamples(cluster *devcluster.Cluster, startTime time.Duration) {
	const table = devcluster.SampleTable
	first := cluster.Nodes[0]
	second := cluster.Nodes[min(1, len(cluster.Nodes)-1)]

	c.printf("%d nodes are up after %v, with a sample table %s. Files: %s",
		len(cluster.Nodes), startTime.Round(10*time.Millisecond), table, cluster.Dir)
	c.printBlankLine()
	c.printf("  alias pr=%s", adopt.Quote(first.ClientCommand()))
	c.printf("  pr status")
	c.printf("  pr members")
	c.printf("  pr get %s info@example.com", table)
	c.printf("  pr put %s hans@example.com hans@example.org", table)
	c.printf("  %s list %s", second.ClientCommand(), table)
	c.printf("  pr table export %s", table)
	c.printf("  curl -s http://%s/metrics            # and http://%[1]s/ in a browser", first.HTTPAddress)
	c.printBlankLine()
	for _, node := range cluster.Nodes {
		c.printf("  %s  pid %d  %s/{admin.sock,proxymap,proxywrite}  http://%s/  log %s",
			node.Name, node.PID(), node.RunDir, node.HTTPAddress, node.LogFile)
	}
	c.printBlankLine()
	c.printf("Kill one with kill -9 and see what the others do. Ctrl-C ends all.")
}

// supervise reports each node that exits, until ctx ends or none is left.
func (c *devCommand) supervise(ctx context.Context, cluster *devcluster.Cluster) error {
	for range cluster.Nodes {
		select {
		case <-ctx.Done():
			// A second Ctrl-C now ends the process at once.
			signal.Reset(os.Interrupt, syscall.SIGTERM)
			return nil
		case node := <-cluster.Exited():
			c.printf("%s has ended (%s). Start it again with:", node.Name, node.ExitStatus())
			c.printf("  %s", node.AgentCommand())
		}
	}
	return api.Errorf(api.NoAgent, "all nodes have exited").Advise("their logs: %s", filepath.Join(cluster.Dir, "n*", "agent.log"))
}
