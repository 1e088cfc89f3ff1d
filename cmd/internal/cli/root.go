package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/adoptcmd"
	"postraft/cmd/internal/cli/agentcmd"
	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/checkcmd"
	"postraft/cmd/internal/cli/clustercmd"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/devcmd"
	"postraft/cmd/internal/cli/entrycmd"
	"postraft/cmd/internal/cli/hint"
	"postraft/cmd/internal/cli/keyringcmd"
	"postraft/cmd/internal/cli/mergecmd"
	"postraft/cmd/internal/cli/snapshotcmd"
	"postraft/cmd/internal/cli/sourcecmd"
	"postraft/cmd/internal/cli/statuscmd"
	"postraft/cmd/internal/cli/tablecmd"
	"postraft/cmd/internal/cli/tokencmd"
)

// NewRootCommand returns the command "postraft" with all its subcommands.
func NewRootCommand(config Config) *cobra.Command {
	a := app.New(config)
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
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          app.ExactArgs(0),
	}
	root.PersistentPreRunE = func(cmd *cobra.Command, args []string) error {
		if err := cmderr.CheckFlagConflicts(cmd); err != nil {
			return err
		}
		return a.CheckGlobalFlags(cmd, args)
	}
	wantsVersion := root.Flags().Bool("version", false, "print the version of this program")
	root.RunE = func(cmd *cobra.Command, _ []string) error {
		if *wantsVersion {
			return printVersion(a)
		}
		return cmd.Help()
	}
	root.SetIn(config.Stdin)
	root.SetOut(config.Stdout)
	root.SetErr(config.Stderr)
	root.SetHelpFunc(printHelp)
	a.AddGlobalFlags(root.PersistentFlags())

	root.SetFlagErrorFunc(cmderr.ExplainFlagError)

	addGroup(root, "entries", "Entries:",
		entrycmd.NewGet(a),
		entrycmd.NewPut(a),
		entrycmd.NewDelete(a),
		entrycmd.NewList(a),
		entrycmd.NewFind(a),
		entrycmd.NewReplace(a),
		entrycmd.NewHistory(a),
		entrycmd.NewUndo(a),
	)
	addGroup(root, "tables", "Tables:",
		tablecmd.New(a),
		tablecmd.NewApply(a),
		sourcecmd.New(a),
		tablecmd.NewWatch(a),
	)
	addGroup(root, "cluster", "Cluster:",
		statuscmd.New(a),
		clustercmd.NewMembers(a),
		clustercmd.NewInit(a),
		clustercmd.NewInvite(a),
		clustercmd.NewJoin(a),
		clustercmd.NewLeave(a),
		clustercmd.NewRemove(a),
		clustercmd.NewTransferLeader(a),
		agentcmd.New(a),
		keyringcmd.NewKeygen(a),
		keyringcmd.New(a),
	)
	addGroup(root, "backups", "Backups:",
		snapshotcmd.New(a),
		clustercmd.NewRecover(a),
	)
	addGroup(root, "postfix", "Postfix:",
		adoptcmd.New(a),
		mergecmd.New(a),
		checkcmd.NewCheck(a),
		checkcmd.NewRoute(a),
	)
	addGroup(root, "others", "Others:",
		tokencmd.New(a),
		entrycmd.NewBan(a),
		entrycmd.NewUnban(a),
		devcmd.New(a),
		newVersionCommand(a),
	)
	addBuiltinCommands(root, "others")
	return root
}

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
			unknown := cmderr.UnknownCommand(root, topic)
			unknown.Hint = cmp.Or(hint.ForTopic(topic), unknown.Hint)
			return unknown
		}
		return nil
	}
	addPostfixTopic(help)

	root.SetCompletionCommandGroupID(groupID)
	root.InitDefaultCompletionCmd()
	completion, _, _ := root.Find([]string{"completion"})
	completion.RunE = app.ShowHelp // cobra checks the arguments only of a runnable command
	completion.Example = "  postraft completion bash >/etc/bash_completion.d/postraft"
	for _, shell := range completion.Commands() {
		shell.Example = fmt.Sprintf("  postraft completion %s >postraft.%[1]s", shell.Name())
	}
}
