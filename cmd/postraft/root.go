package main

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/dict/private"
)

const defaultTimeout = 10 * time.Second

// globals has the flags that all commands share.
type globals struct {
	runDir     string
	timeout    time.Duration
	timeoutSet bool // --timeout was given
	json       bool
	local      bool // show the tables of this node at once
	waitForAll bool // --wait-all was given
	warnOnce   sync.Once

	api         string // URL of an agent on another host
	tokenFile   string
	fingerprint string // of its certificate
	token       string // in tokenFile
}

func (a *app) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "postraft",
		Short: "Replicated lookup tables for Postfix",
		Long: `postraft keeps Postfix lookup tables in the memory of every mail host, replicated by raft.
"postraft agent" runs on each host; the other commands ask the agent on this host.

Exit codes: 0 done; 1 not found, or differences found; 64 usage; 65 bad input data; 69 no agent there;
70 a bug; 75 try again later; 77 not permitted; 78 bad configuration.`,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          argCount(0, 0),
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetIn(a.in)
	root.SetOut(a.out)
	root.SetErr(a.err)
	flags := root.PersistentFlags()
	flags.StringVar(&a.runDir, "run-dir", cmp.Or(a.env("POSTRAFT_RUN_DIR"), api.DefaultRunDir),
		"`directory` of the agent's admin.sock")
	flags.StringVar(&a.api, "api", a.env("POSTRAFT_API_URL"), // POSTRAFT_API is a setting of the agent
		"`URL` of an agent on another host, such as https://mx1.example.com:7953")
	flags.StringVar(&a.tokenFile, "token-file", a.env("POSTRAFT_TOKEN_FILE"), "`file` with the token for --api")
	flags.StringVar(&a.fingerprint, "api-fingerprint", a.env("POSTRAFT_API_FINGERPRINT"),
		"`SHA256` of the certificate of --api, as status shows it there (default: trust the CAs of this host)")
	flags.DurationVar(&a.timeout, "timeout", defaultTimeout,
		"how long to wait; imports and restores get more with their size unless this is given")
	flags.BoolVar(&a.json, "json", false, "print one JSON document")
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if f := cmd.Flags().Lookup("timeout"); f != nil && f.Changed {
			a.timeoutSet = true
		}
		if a.timeout <= 0 {
			return fmt.Errorf("--timeout %v: want more than 0", a.timeout)
		}
		if a.api == "" {
			return nil
		}
		if !strings.HasPrefix(a.api, "https://") { // else the token would be sent in clear
			return fmt.Errorf("--api %s: want https://HOST:PORT", a.api)
		}
		text, err := private.ReadText(a.tokenFile)
		if a.token = strings.TrimSpace(string(text)); err == nil && a.token == "" {
			err = fmt.Errorf("%s is empty", a.tokenFile)
		}
		if err != nil {
			return fmt.Errorf("--token-file: %w", err)
		}
		return nil
	}
	root.AddGroup(&cobra.Group{ID: "cluster", Title: "The node and the cluster:"},
		&cobra.Group{ID: "table", Title: "Tables:"}, &cobra.Group{ID: "run", Title: "Running:"})
	root.SetHelpCommandGroupID("run")
	root.SetCompletionCommandGroupID("run")
	group := func(id string, cmds ...*cobra.Command) {
		for _, c := range cmds {
			c.GroupID = id
			root.AddCommand(c)
		}
	}
	group("cluster", a.statusCmd(), a.membersCmd(), a.joinCmd(), a.leaveCmd(), a.removeCmd(), a.transferCmd(), a.tokenCmd())
	group("table", a.tableCmd(), a.getCmd(), a.putCmd(), a.deleteCmd(), a.listCmd(), a.watchCmd(), a.historyCmd(),
		a.undoCmd(), a.findCmd(), a.replaceCmd(), a.sourceCmd(), a.snapshotCmd(), a.adoptCmd(), a.routeCmd())
	group("run", a.agentCmd(), a.devCmd(), a.keygenCmd(), a.keyringCmd(), a.recoverCmd(), a.versionCmd())
	checkHelpTopic(root)
	root.InitDefaultCompletionCmd()
	completion, _, _ := root.Find([]string{"completion"})
	completion.RunE = root.RunE // only a command with RunE refuses an unknown argument
	return root
}

// checkHelpTopic makes "postraft help NAME" fail if there is no command NAME. By default cobra prints the general help.
func checkHelpTopic(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	for _, help := range root.Commands() {
		if help.Name() != "help" {
			continue
		}
		help.Args = func(_ *cobra.Command, args []string) error {
			if cmd, rest, err := root.Find(args); err != nil || len(rest) > 0 && cmd.HasSubCommands() {
				return fmt.Errorf("there is no command %q", strings.Join(args, " "))
			}
			return nil
		}
	}
}

func (a *app) env(name string) string {
	for _, e := range a.environ {
		if k, v, ok := strings.Cut(e, "="); ok && k == name {
			return v
		}
	}
	return ""
}

func (a *app) client() *client.Client {
	c := client.New(filepath.Join(a.runDir, api.AdminSocket), a.timeout)
	if a.api != "" {
		c = client.NewRemote(a.api, a.token, a.fingerprint, a.timeout)
	}
	c.Local = a.local
	c.Warn = func(text string) { // a command may send several requests
		a.warnOnce.Do(func() { fmt.Fprintln(a.err, oneLine("postraft: warning: %s", text)) })
	}
	return c
}

// withLocal adds --local to a command that reads tables, and returns the command.
func (a *app) withLocal(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&a.local, "local", false, "show this node's own tables at once, which may lack the newest changes")
	return cmd
}

// bulkClient returns a client for a request with size bytes. Unless --timeout was given, it waits one second longer for
// each MiB.
func (a *app) bulkClient(size int64) *client.Client { return a.client().WithTimeout(a.bulkTimeout(size)) }

func (a *app) bulkTimeout(size int64) time.Duration {
	if a.timeoutSet {
		return a.timeout
	}
	return a.timeout + time.Duration(size>>20)*time.Second
}

// action returns the RunE of a command. It turns the errors of f into a commandError.
func action(f func(ctx context.Context, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		err := f(cmd.Context(), args)
		if err == nil {
			return nil
		}
		what := strings.TrimPrefix(cmd.CommandPath(), "postraft ")
		if len(args) > 0 {
			what += " " + args[0]
		}
		return &commandError{what, err}
	}
}

// argCount checks the number of arguments. Its error shows the usage of the command.
func argCount(minimum, maximum int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) > 0 && cmd.HasSubCommands():
			return fmt.Errorf("there is no command %q", args[0])
		case len(args) < minimum || len(args) > maximum:
			return fmt.Errorf("%d arguments, want: %s", len(args), strings.TrimSuffix(cmd.UseLine(), " [flags]"))
		}
		return nil
	}
}

// completeTable completes the first argument of a command with the names of the tables.
func (a *app) completeTable(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	c := a.client().WithTimeout(time.Second)
	c.Local = true
	tables, err := c.Tables(cmd.Context())
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	var names []string
	for _, t := range tables {
		names = append(names, t.Name)
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
