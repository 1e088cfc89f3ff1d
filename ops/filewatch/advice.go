package filewatch

import (
	"errors"
	"fmt"
	"strings"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/dbfile"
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
	return refusal.Advise("nothing was changed; to see what the file lacks, run: %s; put that back into the file; "+
		"only if the file is correct, run: %s --force; or raise the limit: %s",
		w.tableCommand("diff"), w.tableCommand("import"), api.RaiseRemovalLimit(refusal.Subject))
}

// tableCommand returns a subcommand of "postraft table" that reads the file as the Watcher does.
func (w *Watcher) tableCommand(subcommand string) string {
	if _, isDatabase := dbfile.ParseName(w.Path); isDatabase {
		return fmt.Sprintf("postmap -s %s | postraft table %s %s -", tablefile.ShellQuote(w.Path), subcommand, w.Table)
	}
	words := []string{"postraft table", subcommand, w.Table, tablefile.ShellQuote(w.Path)}
	if w.Type == dict.TypeAliases {
		words = append(words, "--type", w.Type)
	}
	return strings.Join(append(words, w.Format.Flags()...), " ")
}

// unreadableError returns the error for a file that cannot be opened.
func (w *Watcher) unreadableError(err error) error {
	if w.current.IsPublished {
		return api.Errorf(api.Config, "%v", err).
			Advise("make sure that the file exists; to let the agent read it again, run: postraft adopt --apply --keep --watch %s", w.Table)
	}
	return api.Errorf(api.Config, "%v", err).Advise("make the file readable by the agent's user, or remove the setting")
}
