package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/cmd/internal/cli/hint"
	"postraft/dict/private"
	"postraft/ops/api"
)

const (
	defaultTimeout = 10 * time.Second

	// completionTimeout is short, because the user's shell hangs meanwhile.
	completionTimeout = time.Second
)

// NewRootCommand returns the command "postraft" with all its subcommands.
func NewRootCommand(config Config) *cobra.Command {
	a := &app{
		config: config,
		stdout: &stickyWriter{w: resultWriter(config.Stdout)},
	}
	root := &cobra.Command{
		Use:   "postraft",
		Short: "Replicated lookup tables for Postfix",
		Long: `postraft keeps Postfix lookup tables in sync across your mail servers.

First steps:

  postraft dev --demo      try it on a sample site
  postraft init            set up this host as the first node
  postraft adopt --apply   migrate the tables of its Postfix
  postraft status          see whether everything works
  postraft help postfix    learn how Postfix is connected`,
		Example: `  postraft table import virtual_alias /etc/postfix/virtual
  postraft put virtual_alias info@example.com alice@example.com
  postraft get virtual_alias info@example.com`,
		SilenceErrors:     true,
		SilenceUsage:      true,
		Args:              exactArgs(0),
		PersistentPreRunE: a.checkGlobalFlags,
	}
	wantsVersion := root.Flags().Bool("version", false, "print the version of this program")
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if *wantsVersion {
			return a.runVersion(cmd.Context(), args)
		}
		return cmd.Help()
	}
	root.SetIn(config.Stdin)
	root.SetOut(config.Stdout)
	root.SetErr(config.Stderr)
	root.SetHelpFunc(printHelp)
	a.addGlobalFlags(root.PersistentFlags())

	root.SetFlagErrorFunc(explainFlagError)

	addGroup(root, "entries", "Entries:",
		newGetCommand(a), newPutCommand(a), newDeleteCommand(a), newListCommand(a), newFindCommand(a), newReplaceCommand(a),
		newHistoryCommand(a), newUndoCommand(a))
	addGroup(root, "tables", "Tables:",
		newTableCommand(a), newApplyCommand(a), newSourceCommand(a), newWatchCommand(a))
	addGroup(root, "cluster", "Cluster:",
		newStatusCommand(a), newMembersCommand(a), newInitCommand(a), newInviteCommand(a), newJoinCommand(a), newLeaveCommand(a),
		newRemoveCommand(a), newTransferLeaderCommand(a), newAgentCommand(a), newKeygenCommand(a), newKeyringCommand(a))
	addGroup(root, "backups", "Backups:",
		newSnapshotCommand(a), newRecoverCommand(a))
	addGroup(root, "postfix", "Postfix:",
		newAdoptCommand(a), newCheckCommand(a), newRouteCommand(a))
	addGroup(root, "others", "Others:",
		newTokenCommand(a), newBanCommand(a), newUnbanCommand(a), newDevCommand(a), newVersionCommand(a))
	addBuiltinCommands(root, "others")
	return root
}

func (a *app) addGlobalFlags(flags *pflag.FlagSet) {
	flags.StringVar(&a.runDir, "run-dir", cmp.Or(a.getenv("POSTRAFT_RUN_DIR"), api.DefaultRunDir),
		"`directory` of the agent's admin.sock; can be set with POSTRAFT_RUN_DIR")
	// The variable is not POSTRAFT_API, because that is a setting of the agent.
	flags.StringVar(&a.apiURL, "api", a.getenv("POSTRAFT_API_URL"),
		"`URL` of an agent on another host, such as https://mx1.example.com:7953")
	flags.StringVar(&a.tokenFile, "token-file", a.getenv("POSTRAFT_TOKEN_FILE"),
		"`file` with the token for --api")
	flags.StringVar(&a.fingerprint, "api-fingerprint", a.getenv("POSTRAFT_API_FINGERPRINT"),
		"`SHA256` fingerprint of the certificate of --api, as shown by status --verbose there (default: trust this host's CAs)")
	flags.DurationVar(&a.timeout, "timeout", defaultTimeout,
		"how long to wait; by default, checks, large imports and restores get more time")
	flags.BoolVar(&a.json, "json", false,
		"print the result as one JSON document")
}

// checkGlobalFlags validates the global flags, and reads the token if one is needed.
func (a *app) checkGlobalFlags(cmd *cobra.Command, _ []string) error {
	a.timeoutGiven = cmd.Flags().Changed("timeout")
	if a.timeout <= 0 {
		return fmt.Errorf("--timeout %v: must be greater than 0", a.timeout)
	}
	if a.apiURL == "" {
		return nil
	}
	// Without TLS, the token would be sent in the clear.
	if !strings.HasPrefix(a.apiURL, "https://") {
		return fmt.Errorf("--api %s: want https://HOST:PORT", a.apiURL)
	}
	text, err := private.ReadText(a.tokenFile)
	if err != nil {
		return &usageError{text: fmt.Sprintf("--token-file: %v", err), cause: fmt.Sprintf("the token file cannot be used (%v)", err)}
	}
	a.token = strings.TrimSpace(string(text))
	if a.token == "" {
		return fmt.Errorf("--token-file: %s is empty", a.tokenFile)
	}
	return nil
}

// addGroup adds commands under one heading of the help.
func addGroup(root *cobra.Command, id, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: id, Title: title})
	for _, cmd := range commands {
		cmd.GroupID = id
		root.AddCommand(cmd)
	}
}

// addBuiltinCommands adds cobra's "help" and "completion". By default, both would print a general
// help text and succeed if their argument is unknown.
func addBuiltinCommands(root *cobra.Command, groupID string) {
	root.SetHelpCommandGroupID(groupID)
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"})
	help.Short = "Show the help of a command"
	help.Long = ""
	help.Example = "  postraft help table import"
	help.Args = func(_ *cobra.Command, args []string) error {
		cmd, rest, err := root.Find(args)
		if err != nil || len(rest) > 0 && cmd.HasSubCommands() {
			topic := strings.Join(args, " ")
			unknown := unknownCommandError(root, topic)
			unknown.hint = cmp.Or(hint.ForTopic(topic), unknown.hint)
			return unknown
		}
		return nil
	}
	addPostfixTopic(help)

	root.SetCompletionCommandGroupID(groupID)
	root.InitDefaultCompletionCmd()
	completion, _, _ := root.Find([]string{"completion"})
	completion.RunE = showHelp // cobra checks the arguments only of a runnable command
	completion.Example = "  postraft completion bash >/etc/bash_completion.d/postraft"
	for _, shell := range completion.Commands() {
		shell.Example = fmt.Sprintf("  postraft completion %s >postraft.%[1]s", shell.Name())
	}
}

func showHelp(cmd *cobra.Command, _ []string) error {
	return cmd.Help()
}

// runE adapts the run method of a command to cobra. It marks the errors as commandErrors, and
// reports a failure to write the result.
func (a *app) runE(run func(ctx context.Context, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		a.stdin = interruptibleReader{ctx: cmd.Context(), source: a.config.Stdin}
		args = withBareTableNames(cmd, args)
		if makesOneChange(cmd) {
			a.write = writeTried
		}
		err := run(cmd.Context(), args)
		a.reportReview(err)
		if a.stdout.err != nil && (err == nil || isSilent(err)) {
			err = a.stdout.err
		}
		if err == nil {
			return nil
		}
		failure := &commandError{command: commandName(cmd), err: err, write: a.write}
		if len(args) > 0 {
			failure.argument = args[0]
			failure.hint = a.argumentHint(cmd, args, err)
		}
		return failure
	}
}

// commandName returns the words that select a command, such as "table import".
func commandName(cmd *cobra.Command) string {
	return strings.TrimSpace(strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()))
}

// exactArgs requires n arguments.
func exactArgs(n int) cobra.PositionalArgs {
	return rangeArgs(n, n)
}

// rangeArgs requires between minimum and maximum arguments. Unlike cobra's own check, its error
// shows the usage of the command.
func rangeArgs(minimum, maximum int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 && cmd.HasSubCommands() {
			return unknownCommandError(cmd, args[0])
		}
		if len(args) < minimum || len(args) > maximum {
			return argumentCountError(cmd, args)
		}
		return nil
	}
}

// completeTable completes the first argument of a command with the names of the tables.
func (a *app) completeTable(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return a.knownTables(cmd.Context()), cobra.ShellCompDirectiveNoFileComp
}

// knownTables returns the names of this node's tables for a completion or a hint. It returns none unless the agent answers promptly.
func (a *app) knownTables(ctx context.Context) []string {
	agent := a.client().WithTimeout(completionTimeout)
	agent.Local = true
	tables, err := agent.Tables(ctx)
	if err != nil {
		return nil
	}
	var names []string
	for _, table := range tables {
		names = append(names, table.Name)
	}
	return names
}
