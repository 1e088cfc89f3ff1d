package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/cmd/internal/setup"
	agentconfig "postraft/ops/agent/config"
	"postraft/ops/agent/preflight"
	"postraft/ops/api"
)

// initPatience is the default of --timeout for init. A new node may have to fetch large tables.
const initPatience = time.Minute

type initCommand struct {
	*app.App
	flags         *pflag.FlagSet
	settings      *pflag.FlagSet // the flags of the agent
	configFile    string
	joinFile      string
	noStart       bool
	switchCluster bool
}

// NewInit returns the command "postraft init".
func NewInit(a *app.App) *cobra.Command {
	c := &initCommand{App: a, settings: agentconfig.New().Flags}
	cmd := &cobra.Command{
		Use:   "init [--join FILE] [SETTINGS...]",
		Short: "Set up this host as a node, and start its agent",
		Long: `Creates the secret file and the configuration, starts the service, and waits until the node has caught up. It gives up
after a minute without progress, unless you give a --timeout. The node forms a new cluster, or with --join enters the one that
"postraft invite" describes.

SETTINGS are the flags of "postraft agent", and are written to the configuration. Repeating the command resumes an interrupted
set-up. It never replaces a configuration that somebody else has written or edited. A new node saves automatic snapshots in
` + preflight.StandardSnapshotDir + `, if it can write there; --snapshot-dir '' turns them off.

A node that belongs to another cluster, or has left one, joins only with --switch-cluster. Before a member switches, its tables are
saved in the configuration directory. A node with entries never switches to an empty cluster. A node that has left, or the clone of a
running node, can take another --name at the same time.`,
		Example: `  postraft init
  postraft init --join invitation.txt --zone berlin --advertise 192.0.2.2`,
		Args: app.ExactArgs(0),
		RunE: a.RunE(c.run),
	}
	c.flags = cmd.Flags()
	c.flags.StringVar(&c.configFile, "config", "", "configuration `file` to write (default: "+setup.ServiceConfig+")")
	c.flags.StringVar(&c.joinFile, "join", "", "read an invitation from this `file`; - is standard input, or a prompt")
	c.flags.BoolVar(&c.noStart, "no-start", false, "only write the files")
	c.flags.BoolVar(&c.switchCluster, "switch-cluster", false, "with --join, save this node's tables to a file and give up its present cluster")
	c.settings.VisitAll(func(flag *pflag.Flag) {
		if setup.IsSetting(flag) {
			flag.Hidden = true // The help of agent lists them.
			c.flags.AddFlag(flag)
		}
	})
	return cmd
}

func (c *initCommand) run(ctx context.Context, _ []string) error {
	request, err := c.request(ctx)
	if err != nil {
		return err
	}
	plan, err := setup.Prepare(ctx, request)
	if err != nil {
		return err
	}
	if err := plan.Write(ctx); err != nil {
		return err
	}
	if c.noStart {
		c.noteVoters(plan.ExpectedVoters())
		written := plan.Result()
		return c.PrintResult(written, "%s is configured in %s, with the secret in %s.\nTo start its agent, run: %s",
			written.Name, written.Config, written.SecretFile, plan.StartCommand())
	}

	result, err := plan.Start(ctx, c.TimeoutOr(initPatience))
	if err != nil {
		return err
	}
	c.noteVoters(len(result.Voters))

	// The next steps are for the new agent, whichever one the environment selects.
	dirs, err := setup.ConfiguredDirs(result.Config, nil)
	if err != nil {
		return err
	}
	c.RunDir = dirs.Run
	c.APIURL = ""
	return c.printStarted(result)
}

func (c *initCommand) request(ctx context.Context) (setup.Request, error) {
	config, err := filepath.Abs(cmp.Or(c.configFile, c.Getenv(agentconfig.EnvPrefix+"CONFIG"), setup.ServiceConfig))
	if err != nil {
		return setup.Request{}, err
	}
	settings, err := setup.GivenSettings(c.settings, c.Getenv)
	if err != nil {
		return setup.Request{}, err
	}
	request := setup.Request{
		Config:        config,
		Settings:      settings,
		Version:       c.Config.Version,
		SwitchCluster: c.switchCluster,
		Warn:          func(text string) { c.Warnf("%s", text) },
	}
	// An empty --join, as from an unset variable, must not form a new cluster.
	if !c.flags.Changed("join") {
		return request, nil
	}
	text, err := c.readInvitation(ctx)
	if err != nil {
		return setup.Request{}, err
	}
	request.Invitation, err = setup.ParseInvitation(text)
	return request, err
}

func (c *initCommand) readInvitation(ctx context.Context) (string, error) {
	if setup.ContainsInvitation(c.joinFile) && strings.Contains(c.joinFile, ":") {
		return "", api.Errorf(api.Usage, "an invitation must not be an argument, where other users can see it").
			Advise("use --join - or --join FILE, and rotate the secret if this host has such users")
	}
	if c.joinFile == app.StdioName && screen.IsTerminal(c.Stdin) {
		return c.promptForInvitation(ctx, c.Stdin.(*os.File))
	}
	in, err := c.OpenInput(c.joinFile)
	if errors.Is(err, fs.ErrNotExist) {
		return "", api.Errorf(api.BadData, "%v", err).Advise("--join takes a file with the output of: postraft invite")
	}
	if err != nil {
		return "", err
	}
	defer in.Close()
	text, err := io.ReadAll(io.LimitReader(in, setup.MaxInvitation))
	return string(text), err
}

// promptForInvitation reads one line without showing it.
func (c *initCommand) promptForInvitation(ctx context.Context, terminal *os.File) (string, error) {
	// In raw mode, Ctrl-C ends the input, and a line may be longer than the kernel's buffer.
	previous, err := term.MakeRaw(int(terminal.Fd()))
	if err != nil {
		return "", err
	}
	defer term.Restore(int(terminal.Fd()), previous)
	prompt := struct {
		io.Reader
		io.Writer
	}{Reader: c.In, Writer: c.Stderr}
	line, err := term.NewTerminal(prompt, "").ReadPassword(`Paste the output of "postraft invite" (it is not shown): `)
	if errors.Is(err, io.EOF) || ctx.Err() != nil {
		return "", api.Errorf(api.Refused, "no invitation was entered; nothing was changed")
	}
	return line, err
}

func (c *initCommand) noteVoters(voters int) {
	if voters == 2 {
		screen.PrintMessage(c.Stderr, "postraft: note: with two voters, tables cannot change while either is down; a third node avoids that")
	}
}

func (c *initCommand) printStarted(result setup.Result) error {
	if c.JSON {
		return c.PrintJSON(result)
	}
	c.Printf("%s is running and has caught up. The voters are: %s", result.Name, strings.Join(result.Voters, " "))
	c.Printf("To add a relay, run:      %s | ssh HOST postraft init --join -", c.Suggest("invite"))
	if !c.UsesRaftTables(c.settings.Lookup("postfix-config").Value.String()) {
		c.Printf("To migrate this one, run: %s", c.Suggest("adopt --apply"))
		return nil
	}
	c.Printf("Postfix on this host already looks up raft tables.")
	if !c.flags.Changed("join") {
		c.Printf("To rebuild the cluster, run: %s", c.Suggest("snapshot restore FILE"))
	}
	c.Printf("If you have kept or restored %s, it needs no new migration.", filepath.Dir(result.Config))
	c.Printf("Otherwise, once it has the tables, run: %s", c.Suggest("adopt --apply --keep"))
	c.Printf("To that command, add --watch TABLE for each table that a program on this host writes.")
	return nil
}
