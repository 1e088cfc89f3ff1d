// Package local models what local(8) does with one recipient: aliases(5), :include: files, .forward files, mailboxes and
// the fallbacks for unknown users.
//
// [Deliver] returns the resulting actions. The caller follows those that hand the message to another part of Postfix.
package local

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
)

// maxLevel is the depth of nested calls at which local(8) reports an alias loop. Each alias adds four levels.
const maxLevel = 100

// ErrUnsafeFile means that local(8) refuses a file of recipients, because it is not a regular file or anybody may write
// to it.
var ErrUnsafeFile = errors.New("not a regular file, or writable by everybody")

// A System gives access to the configuration and the tables. A lookup that returns an error fails in Postfix too.
type System interface {
	// Parameter returns the value of a main.cf parameter.
	Parameter(name string) string

	// HasWord reports whether a parameter is a list that contains a lower-case word.
	HasWord(name, word string) bool

	// Fold returns the case-folded form of an address.
	Fold(address string) string

	// SplitExtension splits a local part at recipient_delimiter. The extension includes the delimiter.
	SplitExtension(localPart string) (user, extension string)

	// Find looks up a key in the tables of a parameter.
	Find(parameter, key string) (value string, found bool, err error)

	// Account looks up a UNIX account. The home directory is empty if it is not known.
	Account(user string) (home string, found bool, err error)

	// Standardize returns the standard user@domain form of an address.
	Standardize(address string) string

	// StandardizeMember is Standardize for a member of a list, in which quotes and backslashes count.
	StandardizeMember(member dict.Recipient) string

	// Resolve returns the resolved form of a standard address and the name of its transport, which is empty if the address
	// is malformed.
	Resolve(address string) (resolved, transport string, err error)

	// ReadRecipients reads an :include: or .forward file. An error that is neither fs.ErrNotExist nor ErrUnsafeFile means
	// that only Postfix can read the file.
	ReadRecipients(path string) ([]byte, error)

	// Explain records a step of the trace.
	Explain(parameter, format string, args ...any)

	// Assume records an assumption, which is a complete sentence.
	Assume(sentence string)
}

// A Request is a delivery request for one recipient.
type Request struct {
	Transport   string // the name of the service in master.cf
	Sender      string
	Recipient   string
	DeliveredTo []string // the addresses in the Delivered-To: headers, case-folded
}

// A Kind says what an Action does.
type Kind int

// The kinds of actions.
const (
	Delivered    Kind = iota // to a mailbox, a file or a command
	Discarded                // mail for postmaster without an alias
	Passed                   // to the delivery agent in Action.Transport
	Forwarded                // as a new message, through cleanup(8)
	UnknownUser              // the message bounces
	Looped                   // the message bounces
	Refused                  // the message bounces for another reason
	LookupFailed             // the message stays in the queue
	Unreadable               // what happens depends on a file that only Postfix can read
)

// An Action is what local(8) does for one address.
type Action struct {
	Kind    Kind
	Address string

	// ReasonFormat and ReasonArgs make a clause that explains the action. The format is empty for Passed and Forwarded, and for a
	// LookupFailed that the System has explained.
	ReasonFormat string
	ReasonArgs   []any

	File        string // of Delivered: the path, if a list names a file
	Transport   string // of Passed: transport or transport:nexthop
	Sender      string // of Forwarded: the sender of the new message
	DeliveredTo string // of Forwarded: the address in its new Delivered-To: header
}

// Reason returns the clause that explains the action.
func (a Action) Reason() string {
	return fmt.Sprintf(a.ReasonFormat, a.ReasonArgs...)
}

// Deliver returns what local(8) does with a request.
func Deliver(system System, request Request) []Action {
	d := &delivery{
		system:  system,
		request: request,
		seen:    make(map[string]bool),
	}
	d.toRecipient(state{
		address: request.Recipient,
		sender:  request.Sender,
	})
	return d.actions
}

// A delivery is the work for one Request.
type delivery struct {
	system  System
	request Request
	seen    map[string]bool // the duplicate filter
	actions []Action
}

// A source is the kind of list in which an address was found. The values are those of allow_mail_to_files.
type source string

const (
	fromAlias   source = "alias"
	fromForward source = "forward"
	fromInclude source = "include"
)

// A state describes the address that is being delivered to, and how it was reached. It is passed by value, like
// LOCAL_STATE in the Postfix source, so that a change affects only the addresses below it.
type state struct {
	level int

	address   string
	localPart string // case-folded
	user      string // localPart without the extension
	extension string // with its delimiter
	unmatched string // the extension that members inherit

	source       source
	expandedFrom string // the name whose list contains the address
	owner        string // who is responsible for that list; empty if nobody is
	sender       string
	deliveredTo  string
}

func (d *delivery) add(s state, kind Kind, format string, args ...any) {
	d.actions = append(d.actions, Action{
		Kind:         kind,
		Address:      s.address,
		ReasonFormat: format,
		ReasonArgs:   args,
	})
}

// isRepeated reports whether the same thing has been done before, and remembers it.
func (d *delivery) isRepeated(what, name string) bool {
	key := what + " " + d.system.Fold(name)
	repeated := d.seen[key]
	d.seen[key] = true
	return repeated
}

// toRecipient delivers to an address that resolves to this service (recipient.c).
func (d *delivery) toRecipient(s state) {
	s.level++
	if d.isRepeated(fmt.Sprint("recipient ", s.level), s.address) {
		return
	}
	if slices.Contains(d.request.DeliveredTo, d.system.Fold(s.address)) {
		d.add(s, Looped, "%s forwards mail back to itself", s.address)
		return
	}
	s.deliveredTo = cmp.Or(s.deliveredTo, s.address)

	s.localPart = mailaddr.LocalPart(d.system.Fold(s.address))
	s.user, s.extension = d.system.SplitExtension(s.localPart)
	if strings.Contains(s.extension, "/") {
		s.localPart = s.user
		s.extension = ""
	}

	s.level++
	if d.expandsAlias(s) {
		return
	}
	s.unmatched = s.extension

	// The members of a list with an owner get a new message, so that their bounces go to that owner.
	if s.source == fromInclude || (s.owner != "" && d.system.Fold(s.owner) != s.user) {
		d.forward(s)
		return
	}
	d.toUser(s)
}

// toUser delivers to a name that is not an alias.
func (d *delivery) toUser(s state) {
	home, exists, err := d.system.Account(s.user)
	if err != nil {
		d.add(s, LookupFailed, "")
		return
	}
	if exists && d.expandsForwardFile(s, home) {
		return
	}

	if d.isRepeated("mailbox", s.localPart) || d.passes(s, "mailbox_transport") {
		return
	}
	if exists {
		d.add(s, Delivered, "delivered to the mailbox of the local user %s", s.user)
		return
	}
	d.toUnknownUser(s)
}

// toUnknownUser applies the fallbacks for a name that is neither an alias nor an account (unknown.c).
func (d *delivery) toUnknownUser(s state) {
	s.level++
	if d.passes(s, "fallback_transport") {
		return
	}

	template := d.system.Parameter("luser_relay")
	if template != "" {
		target, _ := expand(template, s, "", d.system)
		standard := d.system.Standardize(target)
		if members := dict.ParseRecipients(target); len(members) == 1 {
			standard = d.system.StandardizeMember(members[0])
		}
		if d.system.Fold(standard) != d.system.Fold(s.address) {
			d.system.Explain("luser_relay", "%s is not a local user, so the message goes to %s.", s.address, target)
			s.unmatched = ""
			d.toAddress(s, standard)
			return
		}
	} else if s.user == "postmaster" || s.user == "mailer-daemon" {
		d.add(s, Discarded, "there is no alias for %s", s.user)
		return
	}
	d.add(s, UnknownUser, "%s is not a local user", s.address)
}

// passes hands the address to the transport in a parameter or in its _maps counterpart, and reports whether that has
// settled the delivery.
func (d *delivery) passes(s state, parameter string) bool {
	transport, found, err := d.system.Find(parameter+"_maps", s.user)
	if err != nil {
		d.add(s, LookupFailed, "")
		return true
	}
	if !found {
		transport = d.system.Parameter(parameter)
		if transport == "" {
			return false
		}
		d.system.Explain(parameter, "local(8) passes mail for %s to %s.", s.address, transport)
	}

	d.actions = append(d.actions, Action{
		Kind:      Passed,
		Address:   s.address,
		Transport: transport,
	})
	return true
}

// toAddress delivers to a standard address from a list, directly if it resolves to this service (resolve.c).
func (d *delivery) toAddress(s state, address string) {
	s.level++
	resolved, transport, err := d.system.Resolve(address)
	if err != nil {
		d.add(s, LookupFailed, "")
		return
	}
	if transport == "" {
		d.add(s, Refused, "%s is not a valid address", address)
		return
	}

	s.address = mailaddr.WithExtension(resolved, s.unmatched)
	if transport == d.request.Transport {
		d.toRecipient(s)
	} else {
		d.forward(s)
	}
}

// forward makes the address a recipient of a new message (indirect.c).
func (d *delivery) forward(s state) {
	if d.isRepeated("forward", s.address) {
		return
	}
	d.actions = append(d.actions, Action{
		Kind:        Forwarded,
		Address:     s.address,
		Sender:      s.sender,
		DeliveredTo: s.deliveredTo,
	})
}
