package cmderr

// This file words the errors for command lines that cannot run: an unknown command or flag, conflicting flags, or a wrong number of
// arguments. Each error ends with a hint at what the user has probably meant. Package hint knows the habits that people bring from other
// tools; this file adds what follows from the tree of commands.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/cmd/internal/cli/hint"
	"postraft/dict/base/plural"
)

// A Usage is a mistake in a command line.
type Usage struct {
	Text  string // for a pipe
	Cause string // the same as a clause, for a terminal; empty if Text is one
	Hint  string // may be empty
}

func (e *Usage) Error() string {
	return withHint(e.Text, e.Hint)
}

func withHint(message, advice string) string {
	if advice == "" {
		return message
	}
	return message + "; " + advice
}

// UsageOf returns a line such as "postraft get TABLE KEY".
func UsageOf(cmd *cobra.Command) string {
	return strings.TrimSuffix(cmd.UseLine(), " [flags]")
}

// UnknownCommand returns the error for a name that is none of parent's commands, with a guess at what was meant.
func UnknownCommand(parent *cobra.Command, name string) *Usage {
	advice := cmp.Or(hint.ForCommand(CommandName(parent), name), hint.DidYouMean(similarCommands(parent, name)))
	if advice == "" && parent.HasParent() {
		advice = "the commands are " + strings.Join(subcommandNames(parent), ", ")
	}
	return &Usage{
		Text:  fmt.Sprintf("unknown command %q", name),
		Cause: fmt.Sprintf("there is no command %q", parent.CommandPath()+" "+name),
		Hint:  advice,
	}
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
			misplaced = append(misplaced, UsageOf(cmd))
		case hint.Resembles(name, cmd.Name()) && cmd.Parent() == parent:
			mistyped = append(mistyped, UsageOf(cmd))
		case hint.Resembles(name, cmd.Name()):
			both = append(both, UsageOf(cmd))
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

// WrongArgumentCount returns the error for too few or too many arguments, which shows the usage of the command.
func WrongArgumentCount(cmd *cobra.Command, args []string) *Usage {
	return &Usage{
		Text:  fmt.Sprintf("wrong number of arguments (%d); usage: %s", len(args), UsageOf(cmd)),
		Cause: fmt.Sprintf("the usage is %q, but you gave %s", UsageOf(cmd), plural.Count(len(args), "argument", "arguments")),
		Hint:  cmp.Or(hint.ForArgumentCount(CommandName(cmd), len(args)), hint.ForMissingDashes(args, flagNames(cmd))),
	}
}

// ExplainFlagError words the error for a flag that is unknown, or has no valid value.
func ExplainFlagError(cmd *cobra.Command, err error) error {
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		return invalidValueError(invalid)
	}
	if missing, ok := errors.AsType[*pflag.ValueRequiredError](err); ok {
		return &Usage{Text: err.Error(), Cause: fmt.Sprintf("the flag --%s needs a value", missing.GetFlag().Name)}
	}
	unknown, isUnknown := errors.AsType[*pflag.NotExistError](err)
	if !isUnknown {
		return err
	}
	// In "postraft import t FILE --merge", the flag is unknown only because the command is.
	if cmd.HasSubCommands() && cmd.Flags().NArg() > 0 {
		return UnknownCommand(cmd, cmd.Flags().Arg(0))
	}
	// pflag reads "-json" as four short flags, but the user has meant one word.
	typed := cmp.Or(unknown.GetSpecifiedShortnames(), unknown.GetSpecifiedName())
	dashes := "--"
	if unknown.GetSpecifiedShortnames() != "" {
		dashes = "-"
	}
	return &Usage{
		Text:  err.Error(),
		Cause: fmt.Sprintf("%q has no flag %s%s", cmd.CommandPath(), dashes, typed),
		Hint:  hint.ForFlag(CommandName(cmd), typed, flagNames(cmd)),
	}
}

// CheckFlagConflicts returns an error that says why two of the given flags exclude each other, if they do.
func CheckFlagConflicts(cmd *cobra.Command) error {
	isGiven := cmd.Flags().Changed
	for _, conflict := range hint.Conflicts[CommandName(cmd)] {
		position := slices.IndexFunc(conflict.Others, isGiven)
		if isGiven(conflict.Flag) && position >= 0 {
			return &Usage{
				Text: fmt.Sprintf("you cannot combine --%s with --%s, because %s", conflict.Flag, conflict.Others[position], conflict.Reason),
				Hint: conflict.Hint,
			}
		}
	}
	return nil
}

// invalidValueError says what a flag takes. The errors of pflag's own types would name Go functions instead.
func invalidValueError(invalid *pflag.InvalidValueError) error {
	flag := invalid.GetFlag()
	cause := fmt.Sprintf("%q is not valid for --%s", invalid.GetValue(), flag.Name)
	switch flag.Value.Type() {
	case "int", "uint", "uint64":
		cause += ", which takes a whole number"
	case "duration":
		cause += ", which takes a duration such as 30s or 5m"
	case "bool":
		cause += ", which takes no value"
	default:
		cause += fmt.Sprintf(" (%v)", invalid.Unwrap())
	}
	return &Usage{Text: invalid.Error(), Cause: cause}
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

// CommandName returns the words that select a command, such as "table import".
func CommandName(cmd *cobra.Command) string {
	return strings.TrimSpace(strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()))
}
