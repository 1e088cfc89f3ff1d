package cli

// This file words the errors for command lines that cannot run: an unknown command, an unknown flag, or a wrong number of arguments.
// Each error ends with a hint at what the user has probably meant. Package hint knows the habits that people bring from other tools;
// this file adds what follows from the tree of commands.

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/cmd/internal/cli/hint"
)

// withHint appends a hint, which may be empty, to a message.
func withHint(message, advice string) string {
	if advice == "" {
		return message
	}
	return message + "; " + advice
}

// usageOf returns a line such as "postraft get TABLE KEY".
func usageOf(cmd *cobra.Command) string {
	return strings.TrimSuffix(cmd.UseLine(), " [flags]")
}

func unknownCommandError(parent *cobra.Command, name string) error {
	advice := cmp.Or(hint.ForCommand(commandName(parent), name), hint.DidYouMean(similarCommands(parent, name)))
	if advice == "" && parent.HasParent() {
		advice = "the commands are " + strings.Join(subcommandNames(parent), ", ")
	}
	return errors.New(withHint(fmt.Sprintf("unknown command %q", name), advice))
}

// similarCommands returns the usage of the commands that an unknown name may stand for. The right word in the wrong place, as "import"
// for "table import", is likelier than a typo. A typo of one of parent's commands is likelier than both mistakes together.
func similarCommands(parent *cobra.Command, name string) []string {
	var misplaced, mistyped, both []string
	for _, cmd := range descendants(parent.Root()) {
		switch {
		case cmd.Parent() != parent && parent.HasParent() && parent.Name() != "table":
			// Only table commands are confused with others. "token leave" must not lead to "postraft leave".
		case cmd.Name() == name:
			misplaced = append(misplaced, usageOf(cmd))
		case hint.Resembles(name, cmd.Name()) && cmd.Parent() == parent:
			mistyped = append(mistyped, usageOf(cmd))
		case hint.Resembles(name, cmd.Name()):
			both = append(both, usageOf(cmd))
		}
	}
	switch {
	case len(misplaced) > 0:
		return misplaced
	case len(mistyped) > 0:
		return mistyped
	default:
		return both
	}
}

func descendants(parent *cobra.Command) []*cobra.Command {
	var all []*cobra.Command
	for _, cmd := range parent.Commands() {
		all = append(all, cmd)
		all = append(all, descendants(cmd)...)
	}
	return all
}

func subcommandNames(parent *cobra.Command) []string {
	var names []string
	for _, cmd := range parent.Commands() {
		names = append(names, cmd.Name())
	}
	return names
}

func argumentCountError(cmd *cobra.Command, args []string) error {
	message := fmt.Sprintf("wrong number of arguments (%d); usage: %s", len(args), usageOf(cmd))
	advice := cmp.Or(hint.ForArgumentCount(commandName(cmd), len(args)), hint.ForMissingDashes(args, flagNames(cmd)))
	return errors.New(withHint(message, advice))
}

// explainFlagError adds a hint to the error for an unknown flag.
func explainFlagError(cmd *cobra.Command, err error) error {
	unknown, isUnknown := errors.AsType[*pflag.NotExistError](err)
	if !isUnknown {
		return err
	}
	// In "postraft import t FILE --merge", the flag is unknown only because the command is.
	if cmd.HasSubCommands() && cmd.Flags().NArg() > 0 {
		return unknownCommandError(cmd, cmd.Flags().Arg(0))
	}
	// pflag reads "-json" as four short flags, but the user has meant one word.
	typed := cmp.Or(unknown.GetSpecifiedShortnames(), unknown.GetSpecifiedName())
	return errors.New(withHint(err.Error(), hint.ForFlag(commandName(cmd), typed, flagNames(cmd))))
}

// flagNames returns the flags that the help of a command shows, without their dashes.
func flagNames(cmd *cobra.Command) []string {
	var names []string
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		if !flag.Hidden {
			names = append(names, flag.Name)
		}
	})
	return names
}
