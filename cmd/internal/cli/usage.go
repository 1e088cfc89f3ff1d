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
	"postraft/dict/plural"
)

// A usageError is a mistake in a command line.
type usageError struct {
	text  string // for a pipe
	cause string // the same as a clause, for a terminal; empty if text is one
	hint  string // may be empty
}

func (e *usageError) Error() string {
	return withHint(e.text, e.hint)
}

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

func unknownCommandError(parent *cobra.Command, name string) *usageError {
	advice := cmp.Or(hint.ForCommand(commandName(parent), name), hint.DidYouMean(similarCommands(parent, name)))
	if advice == "" && parent.HasParent() {
		advice = "the commands are " + strings.Join(subcommandNames(parent), ", ")
	}
	return &usageError{
		text:  fmt.Sprintf("unknown command %q", name),
		cause: fmt.Sprintf("there is no command %q", parent.CommandPath()+" "+name),
		hint:  advice,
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
	return &usageError{
		text:  fmt.Sprintf("wrong number of arguments (%d); usage: %s", len(args), usageOf(cmd)),
		cause: fmt.Sprintf("the usage is %q, but you gave %s", usageOf(cmd), plural.Count(len(args), "argument", "arguments")),
		hint:  cmp.Or(hint.ForArgumentCount(commandName(cmd), len(args)), hint.ForMissingDashes(args, flagNames(cmd))),
	}
}

// explainFlagError words the error for a flag that is unknown, or has no valid value.
func explainFlagError(cmd *cobra.Command, err error) error {
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		return invalidValueError(invalid)
	}
	if missing, ok := errors.AsType[*pflag.ValueRequiredError](err); ok {
		return &usageError{text: err.Error(), cause: fmt.Sprintf("the flag --%s needs a value", missing.GetFlag().Name)}
	}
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
	dashes := "--"
	if unknown.GetSpecifiedShortnames() != "" {
		dashes = "-"
	}
	return &usageError{
		text:  err.Error(),
		cause: fmt.Sprintf("%q has no flag %s%s", cmd.CommandPath(), dashes, typed),
		hint:  hint.ForFlag(commandName(cmd), typed, flagNames(cmd)),
	}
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
	return &usageError{text: invalid.Error(), cause: cause}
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
