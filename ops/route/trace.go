package route

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"postraft/dict"
)

// errGaveUp is the error of all lookups after giveUp.
var errGaveUp = errors.New("the way of the mail is not known")

// A trace follows one mail.
type trace struct {
	Postfix
	envelope
	actions
	result  Result
	waiting []string // recipients whose mail stays in the queue

	answers map[Query]Answer
	cost    int           // of all lookups, see maxCost
	told    map[Step]bool // steps in result, see add
	quiet   bool          // only failures make steps
	gaveUp  string        // why the mail cannot be followed further; empty while it can
	unsure  bool          // something that is not known could change any outcome
	mayStop bool          // something that is not known could reject the mail
}

// Trace follows a mail through Postfix. It fails, with dict.ErrBadSource, only if no client could send such a Mail.
func Trace(p Postfix, m Mail) (Result, error) {
	e, err := parseMail(m)
	if err != nil {
		return Result{}, err
	}
	t := &trace{Postfix: p, envelope: e, answers: map[Query]Answer{}, told: map[Step]bool{}}
	client := "a client outside mynetworks"
	if m.Client != "" {
		client = "a client at " + m.Client
	}
	t.result = Result{Address: m.To, Recipients: []Recipient{}, Steps: []Step{},
		Assumes: fmt.Sprintf("The mail comes to %s from %s that has not logged in.", p.Service, client)}
	if !t.starts() {
		t.result.Outcome, t.result.Summary = Deferred, "The SMTP server does not start, so the client has to try again later."
		return t.result, nil
	}
	refusal := (&session{trace: t}).receive()
	if refusal == "" {
		refusal = t.enqueue()
	}
	t.conclude(refusal)
	return t.result, nil
}

// conclude sets the outcome. refusal is the reply of the SMTP server, or empty if the server takes the mail.
func (t *trace) conclude(refusal string) {
	r := &t.result
	if t.gaveUp != "" {
		r.Outcome, r.Summary, r.Recipients, r.Unless = Unknown, t.gaveUp, []Recipient{}, nil
		return
	}
	var does string
	switch {
	case refusal == "":
		r.Outcome, r.Reply, does = Accepted, "250 2.1.5 Ok", "accepts the mail"+t.afterwards()
	case refusal[0] == '4' || t.yes("soft_bounce"):
		r.Outcome, r.Reply, does = Deferred, "4"+refusal[1:4]+"4"+refusal[5:], "tells the client to try again later"
	default:
		r.Outcome, r.Reply, does = Rejected, refusal, "rejects the mail"
	}
	if len(r.Unless) > 0 {
		does += ", unless " + either(r.Unless) + " decides otherwise"
	}
	r.Summary = "Postfix " + does + "."
	if t.unsure || t.mayStop && r.Outcome != Rejected {
		r.Outcome, r.Otherwise = Unknown, r.Outcome
	}
}

// afterwards returns the end of the sentence about an accepted mail that does not reach all recipients.
func (t *trace) afterwards() string {
	var bounced []string
	for _, r := range t.result.Recipients {
		if strings.HasPrefix(r.Transport, "error:") {
			bounced = append(bounced, r.Address)
		}
	}
	switch {
	case t.discard:
		return " and discards it"
	case t.hold:
		return " and keeps it in the hold queue"
	case len(bounced) > 0:
		return " but cannot deliver it to " + either(bounced)
	case len(t.waiting) > 0:
		return " but keeps it in the queue for " + strings.Join(t.waiting, ", ")
	}
	return ""
}

// either joins one or more words as in "a, b or c".
func either(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " or " + words[last]
}

// add appends a step, unless it was told before: several daemons ask the same questions.
func (t *trace) add(s Step) {
	same := Step{Parameter: s.Parameter, Table: s.Table, Why: strings.ToLower(s.Why)}
	if t.gaveUp == "" && !t.told[same] {
		t.told[same] = true
		t.result.Steps = append(t.result.Steps, s)
	}
}

// tell adds a step in which no table is asked.
func (t *trace) tell(parameter, format string, args ...any) {
	if !t.quiet {
		t.add(Step{Parameter: parameter, Why: fmt.Sprintf(format, args...)})
	}
}

// passOver notes a check whose result is not known. The trace goes on as if the check had decided nothing.
func (t *trace) passOver(parameter, check, reason string) {
	t.add(Step{Parameter: parameter, Unknown: true, Why: fmt.Sprintf("What %s does is not known: %s.", check, reason)})
	if !slices.Contains(t.result.Unless, check) {
		t.result.Unless = append(t.result.Unless, check)
	}
}

// giveUp makes s the last step, and the outcome Unknown. Callers unwind as after a lookup that has failed.
func (t *trace) giveUp(s Step) error {
	s.Unknown = true
	if t.add(s); t.gaveUp == "" {
		t.gaveUp = s.Why
	}
	return errGaveUp
}

// get returns a parameter. The outcome becomes Unknown if the daemons have different values for it.
func (t *trace) get(name string) string {
	if service := t.Overridden[name]; service != "" {
		t.unsure = true
		t.passOver(name, "an option -o of the service "+service, "master.cf changes "+name+" for this service only")
	}
	return t.Parameters[name]
}

func (t *trace) yes(name string) bool { return strings.EqualFold(t.get(name), "yes") }

// lists reports whether a word is in the value of a parameter.
func (t *trace) lists(name, word string) bool {
	return slices.Contains(dict.Words(strings.ToLower(t.get(name))), word)
}

func (t *trace) number(name string) int {
	n, err := strconv.Atoi(t.get(name))
	if err != nil {
		t.giveUp(Step{Parameter: name, Why: name + " is not a number."})
	}
	return n
}

func (t *trace) fold(s string) string {
	return string(dict.AppendFoldAs(nil, []byte(s), !t.yes("smtputf8_enable")))
}

// foreign reports whether the asker may not follow an address, and tells so.
func (t *trace) foreign(address string) bool {
	if t.Foreign == nil || !t.Foreign(address) {
		return false
	}
	t.passOver("", "an entry of another domain", "the token may not follow "+address)
	return true
}
