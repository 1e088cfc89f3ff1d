package filewatch

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/api"
	"postraft/ops/postfix/dbfile"
	"postraft/ops/source/filestate"
)

// explainSyntaxError adds advice for the operator to the error of a file that cannot be parsed.
func (w *Watcher) explainSyntaxError(err error) error {
	invalid := api.InvalidText(err)
	if formatErr, ok := errors.AsType[*dict.FormatError](err); ok && len(formatErr.Remedies) > 0 {
		return invalid.Advise("%s", formatErr.Advice(w.spellOption))
	}
	if invalid.Reason == api.ReasonLooksLikeRules {
		return invalid
	}
	if badLines, ok := errors.AsType[*dict.SourceError](err); ok && badLines.IsAliasFile() {
		return invalid.Advise("if so, write: watch_file = aliases:%s=%s", w.Table, w.Path)
	}
	return invalid.Advise("correct the file")
}

// spellOption returns an option of Format as the operator would write it.
func (w *Watcher) spellOption(option, value string) string {
	if w.IsCommand {
		return tablefile.Flag(option, value)
	}
	word := fmt.Sprintf("%s:%s=%s", w.Table, option, value)
	if strings.ContainsAny(word, dict.Separators) {
		word = "{" + word + "}"
	}
	return "watch_option = " + word
}

// explainImportError replaces the general advice for a refused import, because a watched file has no
// flag to force it.
func (w *Watcher) explainImportError(err error) error {
	refusal := api.Classify(err)
	if refusal.Reason != api.ReasonRemovalLimit {
		return err
	}
	repair := "put that back into the file"
	if w.isDatabase() {
		repair += ", or run postmap again if it has failed"
	}
	return refusal.Advise("nothing was changed; to see what the file lacks, run: %s; %s; "+
		"only if the file is correct, run: %s --force; or raise the limit: %s",
		w.tableCommand("diff"), repair, w.tableCommand("import"), api.RaiseRemovalLimit(refusal.Subject))
}

// tableCommand returns a subcommand of "postraft table" that reads the file as the Watcher does.
func (w *Watcher) tableCommand(subcommand string) string {
	database, isDatabase := dbfile.ParseName(w.realPath())
	if isDatabase && dict.DatabaseTypeOf(database.Type).IsUnlistable { // Its text has to do.
		return fmt.Sprintf("postraft table %s %s %s", subcommand, w.Table, tablefile.ShellQuote(database.Map))
	}
	if isDatabase {
		return fmt.Sprintf("postmap -s %s | postraft table %s %s -", tablefile.ShellQuote(database.String()), subcommand, w.Table)
	}
	words := []string{"postraft table", subcommand, w.Table, tablefile.ShellQuote(w.Path)}
	if w.Type == dict.TypeAliases {
		words = append(words, "--type", w.Type)
	}
	return strings.Join(append(words, w.Format.Flags()...), " ")
}

// A readError is the failure to open or list the file. It keeps the cause, which an api.Error does not.
type readError struct {
	advised *api.Error
	cause   error
}

// Error implements error.
func (e readError) Error() string {
	return e.advised.Error()
}

// Unwrap returns both the error for the operator and its cause.
func (e readError) Unwrap() []error {
	return []error{e.advised, e.cause}
}

// unreadableError returns the error for a file that cannot be opened or listed.
func (w *Watcher) unreadableError(cause error) error {
	var advice string
	switch {
	case errors.Is(cause, fs.ErrNotExist) && w.hasOtherType():
		advice = "Postfix opens this table as " + w.realPath() + ", so build that database from its text with postmap or postalias"
	case !w.current.IsPublished:
		advice = "make the file readable by the agent's user, or remove the setting"
	case errors.Is(cause, fs.ErrPermission):
		advice = "to let the agent read it again, run: " + filestate.PublishCommand(w.Table) +
			"; " + adoptedfile.LastingAccessAdvice(w.realPath(), "the agent's user")
	case w.isDatabase():
		advice = "let the program that writes the database build it again, or rebuild it from its text with postmap or postalias"
	default:
		advice = "let the program that writes the file create it again"
	}
	return readError{advised: api.Errorf(api.Config, "%v", cause).Advise("%s", advice), cause: cause}
}

// impactOf returns what the failure of an import means for the mail on this host, if Postfix reads the file itself. Otherwise it returns
// the empty value, because mail then depends only on the table, whose staleness has a warning of its own.
func (w *Watcher) impactOf(err error) api.Impact {
	switch {
	case err == nil || !w.current.IsPublished:
		return ""
	case errors.Is(err, fs.ErrNotExist) && w.hasOtherType():
		return api.ImpactUnknown // Postfix may be set up to build the new database at its next lookup.
	case errors.Is(err, fs.ErrNotExist):
		return api.ImpactDeferred
	case errors.Is(err, fs.ErrPermission), filestate.After(err) == filestate.Delayed:
		return api.ImpactOutdated // Postfix opens its tables as root, so only the other relays are affected.
	case api.Classify(err).Reason == api.ReasonRemovalLimit && w.current.ListsRecipients:
		return api.ImpactRejected
	default:
		return api.ImpactUnknown // The file may be damaged or outdated.
	}
}
