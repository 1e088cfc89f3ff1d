package ops

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"postraft/dict"
)

var (
	// shellText matches a flag, a command or the name of a manual page.
	shellText = regexp.MustCompile(`(^|[\s(])--[a-z]|\bpostraft( [a-z]|[-.]\w+\(\d\))|` +
		`\b(systemctl|chmod|chown|runuser|postmap) |\brun[ :]`)

	// lastPart matches the end of a text from its last punctuation on.
	lastPart = regexp.MustCompile(`^(.*) \([^)]*$|^(.*)[:,.] `)

	plainWords = strings.NewReplacer("was made without --admin", "may not manage people and tokens",
		"change it there, or use --force", "change it there", "it was started with --nonvoter", "it is set up to stand by",
		"; read it again", "",
		": "+dict.ErrBadSource.Error(), "", dict.ErrBadSource.Error()+": ", "", "raft table", "table",
		"no leader", "no majority of the relays", " the leader", " the coordinating relay", " a leader", " a majority",
		" nonvoter", " standby relay", " voters", " confirming relays", " voter ", " confirming relay ",
		"members that", "relays that", "third member", "third relay", "this node", "this relay", " (command) ", " ")
)

// withoutShell rewrites a message for operators, so that it advises nothing that needs a shell. Such messages give the fact
// first, and their advice after a semicolon or at the end of a clause.
func withoutShell(text string) string {
	var kept []string
	for i, clause := range strings.Split(plainWords.Replace(text), "; ") {
		if at := shellText.FindStringIndex(clause); at != nil {
			if i > 0 && !strings.HasPrefix(clause, "line ") {
				continue
			}
			clause = clause[:at[0]]
			if m := lastPart.FindStringSubmatch(clause); m != nil {
				clause = m[1] + m[2]
			}
		}
		kept = append(kept, clause)
	}
	return strings.Join(kept, "; ")
}

// explainError returns an error in sentences for a person without a shell. saving is true for the reply to a form.
func explainError(err error, saving bool) string {
	if own, ok := errors.AsType[formError](err); ok {
		return string(own)
	}
	e := Classify(err)
	switch {
	case e.Kind == UnknownOutcome:
		return "This may have been saved, or not: the other relays did not confirm it in time. " +
			"When they answer again, look whether it is there, or send it once more."
	case e.Kind == Retry && saving && e != errLate:
		return "Nothing was saved: too few relays can confirm a change right now. Send it again in a moment."
	case e.Kind == Retry && !saving:
		return "This relay cannot tell that right now. Try again in a moment; the page Relays may say why."
	}
	text := withoutShell(e.Error())
	first, size := utf8.DecodeRuneInString(text)
	text = string(unicode.ToUpper(first)) + strings.TrimSuffix(text[size:], ".") + "."
	if e.Kind == Config || e.Kind == Full || e.Kind == Internal {
		text += " Tell the person who runs the relays."
	}
	return text
}

// groupDigits writes 19921 as 19,921.
func groupDigits(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", groupDigits(n/1000), n%1000)
}

func formatWhen(t time.Time) string {
	if t.IsZero() {
		return "time unknown"
	}
	return t.Local().Format("2 Jan 2006, 15:04 MST")
}
