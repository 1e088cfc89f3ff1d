package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/cmd/internal/setup"
	"postraft/fsm"
	"postraft/ops/agent/datadir"
	"postraft/ops/agent/owner"
	"postraft/ops/api"
)

type recoverCommand struct {
	*app.App
	dataDir    string
	configFile string
	name       string
	yes        bool
}

type recoverResult struct {
	Name      string          `json:"name"`
	ID        string          `json:"id"`
	Servers   []string        `json:"servers"` // of the previous cluster
	Last      uint64          `json:"last_log_index"`
	LastTerm  uint64          `json:"last_log_term"`
	Applied   uint64          `json:"applied_index"`
	Snapshot  uint64          `json:"snapshot_index"`
	Recovered bool            `json:"recovered"`
	Tables    []fsm.TableInfo `json:"tables,omitempty"`
}

// NewRecover returns the command "postraft recover".
func NewRecover(a *app.App) *cobra.Command {
	c := &recoverCommand{App: a}
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Recover from a permanent loss of quorum",
		Long: `Turns the data directory of a stopped agent into a cluster of one node. It shows what it has found, and asks before it
changes anything. Use it only if half of the voters or more have lost their data, or will never return. That includes one of two
nodes that has been reset or reinstalled: run it on the other one.

Run it on exactly one surviving node, and then start its agent. Choose the node with the highest last term, and among several
such nodes the one with the highest last entry. All log entries are kept, including those after the last applied one, which may
never have been acknowledged. Once its tables are verified, reset the other survivors, because their data belongs to the
previous cluster.

The command refuses a damaged data directory; "postraft snapshot save --data-dir" can still read one. If run as root, it
switches to the owner of the data directory.`,
		Example: "  postraft recover",
		Args:    app.ExactArgs(0),
		RunE:    a.RunE(c.run),
	}
	flags := cmd.Flags()
	flags.StringVar(&c.dataDir, "data-dir", "", "data `directory` of the stopped agent (default: POSTRAFT_DATA_DIR, or else its setting data_dir)")
	flags.StringVar(&c.configFile, "config", "", "configuration `file` of the stopped agent (default: POSTRAFT_CONFIG, or else "+setup.ServiceConfig+")")
	flags.StringVar(&c.name, "name", "", "fail unless the data directory belongs to the node with this `name`")
	app.AddYesFlag(cmd, &c.yes)
	return cmd
}

func (c *recoverCommand) run(context.Context, []string) error {
	if err := c.findDataDir(); err != nil {
		return err
	}
	if err := owner.Become(c.dataDir); err != nil {
		return err
	}
	if err := datadir.RefuseFormat0(c.dataDir); err != nil {
		return err
	}
	recovery, err := cluster.OpenRecovery(c.dataDir, c.name)
	if err != nil {
		return c.explainOpenError(err)
	}
	err = c.confirmAndRecover(recovery)
	return errors.Join(err, recovery.Close())
}

// findDataDir sets c.dataDir as the agent would: from the flag, the environment or the configuration file. It reads the file only if that
// decides, so that a fault in it does not prevent a recovery.
func (c *recoverCommand) findDataDir() error {
	if c.FlagGiven("data-dir") && c.dataDir == "" {
		return api.Errorf(api.Usage, "--data-dir is empty")
	}
	c.dataDir = cmp.Or(c.dataDir, c.Getenv(app.DataDirVariable))
	if c.dataDir != "" {
		return nil
	}
	dirs, err := setup.ConfiguredDirs(c.configFile, c.Config.Environ)
	if err != nil {
		return api.Errorf(api.Config, "find the data directory: %v", err).Advise("correct the configuration, or name the directory with --data-dir")
	}
	c.dataDir = dirs.Data
	return nil
}

func (c *recoverCommand) explainOpenError(err error) error {
	switch {
	case errors.Is(err, cluster.ErrNoState):
		return api.Errorf(api.BadData, "%v", err).Advise("choose another with --data-dir")
	case errors.Is(err, clustererr.ErrRefused):
		return api.Errorf(api.Refused, "%v", err)
	case errors.Is(err, fs.ErrPermission):
		return api.Errorf(api.Denied, "%v", err).Advise("everything in %s must belong to one user; run it as that user, or as root", c.dataDir)
	case errors.Is(err, cluster.ErrInUse):
		return api.Errorf(api.BadData, "%v", err).Advise("stop the agent first")
	default:
		return api.Errorf(api.BadData, "%v", err)
	}
}

func (c *recoverCommand) confirmAndRecover(recovery *cluster.Recovery) error {
	result := recoverResult{
		Name:     recovery.Name(),
		ID:       recovery.ID,
		Servers:  recovery.Servers,
		Last:     recovery.Last,
		LastTerm: recovery.LastTerm,
		Applied:  recovery.Applied,
		Snapshot: recovery.SnapshotLast,
	}
	if !c.JSON {
		c.Printf("%s is server %s of the cluster of %s", c.dataDir, result.ID, strings.Join(result.Servers, ", "))
		c.Printf("last entry %d, applied %d, snapshot up to %d", result.Last, result.Applied, result.Snapshot)
		c.Printf("last term %d", result.LastTerm)
	}
	if err := c.requireConsent(); err != nil {
		return err
	}

	tables, err := recovery.Run()
	if err != nil {
		return api.Errorf(api.BadData, "%v", err)
	}
	result.Recovered = true
	result.Tables = tables
	if c.JSON {
		return c.PrintJSON(result)
	}
	c.Printf("%s is a cluster of its own now; start its agent", result.Name)
	c.PrintGrid(describe.TablesGrid(tables))
	return nil
}

// requireConsent returns an error unless --yes was given or the user confirms. A question would
// corrupt JSON output, so --json needs --yes.
func (c *recoverCommand) requireConsent() error {
	switch {
	case c.yes:
		return nil
	case c.JSON:
		return screen.NotConfirmedError()
	default:
		return c.Confirm("Turn it into a single-node cluster? The other nodes must not be restarted with their old data.")
	}
}
