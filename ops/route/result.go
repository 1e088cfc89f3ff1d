// Package route tells what Postfix would do with a mail for an address. It follows the mail through smtpd(8), cleanup(8),
// trivial-rewrite(8) and the queue manager, up to the transport. It knows parameters and a function that looks up keys.
//
// The package never guesses. A check of something that the question leaves open, such as the HELO name or the content, is
// passed over and named in Result.Unless. Anything else that cannot be known makes the outcome Unknown if it could change it.
package route

import "time"

// A Mail is what the question says about a mail.
type Mail struct {
	To     string
	From   string // empty if it is left open; "<>" is the null sender
	Client string // IP or NAME[IP]; empty means a client outside mynetworks
}

// A Postfix is the instance that gets the mail.
type Postfix struct {
	Service    string            // names the SMTP server for a reader
	Parameters map[string]string // all of them, expanded
	Overridden map[string]string // parameters that differ between the daemons, each with a service that has -o for it
	Transports []string          // the services of type unix in master.cf; nil if they are not known
	Screened   bool              // postscreen(8) gets the client first

	// Lookup asks one table. dict.ErrRetry means that the lookup fails for Postfix too. After any other error it is not
	// known what Postfix would get.
	Lookup func(Query) (Answer, error)

	// ReadFile reads a file that a list such as mydestination names.
	ReadFile func(path string) ([]byte, error)

	// Hidden reports whether the asker may not see a key of a table. The Result then has neither the key nor its value.
	// It may be nil.
	Hidden func(table, key string) bool

	// Foreign reports whether the asker may learn nothing about an address. It may be nil.
	Foreign func(address string) bool
}

// A Query is one lookup.
type Query struct {
	Table    string // as main.cf names it
	Key      string // not folded
	Partial  bool   // Key is only a part of an address or name, so a table of patterns is not asked
	NoRegSub bool   // Postfix wants no rules that have $number in their result
}

// An Answer is the result of a Query.
type Answer struct {
	Found   bool
	Value   string
	Entry   *Entry // nil unless the key was found in a raft table
	Skipped bool   // the table was not asked, see Query.Partial
}

// An Entry is the entry or rule of a raft table that has answered.
type Entry struct {
	Table string `json:"table"`
	Key   string `json:"key,omitempty"`  // as it is stored; empty for a rule
	Line  int    `json:"line,omitempty"` // of the rule
	Rule  string `json:"rule,omitempty"`

	// The last change of the entry, or of the table of the rule. The fields are empty if the history has forgotten it.
	Changed time.Time `json:"changed,omitzero"`
	Node    string    `json:"node,omitempty"`
	Token   string    `json:"token,omitempty"`
}

// An Outcome is what the SMTP server does with the mail.
type Outcome string

const (
	Accepted Outcome = "accepted"
	Rejected Outcome = "rejected"
	Deferred Outcome = "deferred"
	Unknown  Outcome = "unknown"
)

// A Result is the way of one mail.
type Result struct {
	Address string  `json:"address"`
	Outcome Outcome `json:"outcome"`
	Summary string  `json:"summary"` // the outcome in a sentence or two
	Assumes string  `json:"assumes"` // a sentence about the client

	// Unless names the checks that were passed over. If they make the outcome Unknown, Otherwise, Reply and Recipients say
	// what happens when these checks decide nothing.
	Unless    []string `json:"unless,omitempty"`
	Otherwise Outcome  `json:"otherwise,omitempty"`

	Reply      string      `json:"reply,omitempty"` // the refusal, or else the reply to RCPT TO
	Recipients []Recipient `json:"recipients"`
	Steps      []Step      `json:"steps"`
}

// A Recipient is an address that the queue manager hands to a transport.
type Recipient struct {
	Address   string `json:"address"`
	Transport string `json:"transport"` // transport:nexthop; empty if the asker may not see it
}

// A Step is one thing that Postfix asks or decides.
type Step struct {
	Parameter string `json:"parameter"`
	Table     string `json:"table"` // as main.cf names it; empty if no table was asked
	Key       string `json:"key"`   // the key that was found, or else the first that was tried
	Value     string `json:"value"`
	Why       string `json:"why"` // the step in whole sentences
	Found     bool   `json:"found"`
	Unknown   bool   `json:"unknown,omitempty"` // what Postfix gets here is not known
	Entry     *Entry `json:"entry,omitempty"`
}
