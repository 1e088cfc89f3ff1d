package routing

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// This file has the forms of TestForms_IntendedOrAsked. Each says which differences in mail its user has meant. That judgement rests only on
// what was typed and on real messages, and shares nothing with the console's.

// An intention is a filled-in form.
type intention struct {
	path   string
	fields string

	// lastPart has the fields for only the last rows of a large change. It is empty for other forms.
	lastPart string

	// covers reports whether the user has meant a difference.
	covers func(difference) bool

	// isFulfilled reports whether the change has done what it was for. It may be nil.
	isFulfilled func() bool

	// remember updates what the test knows of the site, once the form has been saved. It may be nil.
	remember func()
}

func (o *officeTrial) forms() []func() intention {
	return []func() intention{o.holiday, o.departure, o.departure, o.personsNewName, o.listsNewName, o.joinList, o.leaveList, o.newAlias,
		o.replacement, o.deleteList, o.deleteRule, o.aliasDomain, o.outsiderJoins, o.protectList, o.largeImport}
}

func (o *officeTrial) holiday() intention {
	person := o.oneOf(o.people...)
	typed, standIn := o.nameOf(person), o.otherThan(person)
	return intention{
		path:   "/tables/virtual/forward",
		fields: fmt.Sprintf("address=%s@corp.test&to=%s@corp.test&until=2099-01-08&keep_copy=%s", typed, standIn, o.oneOf("", "on")),
		covers: func(d difference) bool {
			if !d.isGain {
				return o.before.reaches(person, d.recipient)
			}
			return d.recipient == person+"@corp.test" || o.isNameOf(person, d.name()) && d.recipient == standIn+"@corp.test"
		},
		isFulfilled: func() bool { return o.after.reaches(person, standIn+"@corp.test") },
	}
}

func (o *officeTrial) departure() intention {
	person := o.oneOf(o.people...)
	typed, successor := o.nameOf(person), o.otherThan(person)
	outcome := o.oneOf("reject", "forward&until=2099-01-08&successor="+successor+"@corp.test")
	return intention{
		path:   "/departure",
		fields: "address=" + typed + "@corp.test&outcome=" + outcome,
		covers: func(d difference) bool {
			switch {
			case o.isNameOf(person, d.name()):
				return !d.isGain || o.before.reaches(successor, d.recipient)
			case d.isGain:
				return o.getsOwnMailAgain(d.recipient)
			default:
				return o.before.reaches(person, d.recipient) && !o.ends(d)
			}
		},
		isFulfilled: func() bool { return !o.after.reachesAnywhere(person + "@corp.test") },
		remember: func() {
			if typed == person {
				o.people = without(o.people, person)
			}
		},
	}
}

// getsOwnMailAgain reports whether the change has ended a forward that kept a mailbox from the mail for its own name or nickname.
func (o *officeTrial) getsOwnMailAgain(mailbox string) bool {
	return slices.ContainsFunc(o.addresses, func(address string) bool {
		name := nameOf(address)
		return o.isNameOf(nameOf(mailbox), name) && !o.before.reaches(name, mailbox) && o.after.reaches(name, mailbox)
	})
}

// ends reports whether the address of a difference has no recipient left.
func (o *officeTrial) ends(d difference) bool {
	return len(o.after[d.message]) == 0
}

func (o *officeTrial) personsNewName() intention {
	person := o.oneOf(o.people...)
	name := o.newName(person[:len("ann.")] + "orr")
	form := o.renaming(person, name)
	form.path = "/name-change"
	form.fields = "address=" + person + "@corp.test&new_address=" + name + "@corp.test"
	form.remember = func() {
		o.people = append(without(o.people, person), name)
		for nickname, mailbox := range o.nicknames {
			if mailbox == person {
				o.nicknames[nickname] = name
			}
		}
		o.nicknames[person] = name
	}
	return form
}

func (o *officeTrial) listsNewName() intention {
	list := o.oneOf(o.oneOf(o.lists...), o.oneOf(o.protected...))
	name := o.newName("team")
	form := o.renaming(list, name)
	form.path = "/name-change"
	form.fields = "address=" + list + "@corp.test&new_address=" + name + "@corp.test"
	if o.random.IntN(2) == 0 {
		form.path = "/tables/virtual/rename?key=" + list + "@corp.test"
		form.fields = "to=" + name + "@corp.test"
	}
	form.remember = func() { o.lists = append(without(o.lists, list), name) }
	return form
}

// renaming covers that each sender reaches through the new name whom they have reached through the old one, and nobody else.
func (o *officeTrial) renaming(old, name string) intention {
	o.observeEverywhere(old)
	return intention{covers: func(d difference) bool {
		recipient := d.recipient
		if recipient == name+"@corp.test" {
			recipient = old + "@corp.test"
		}
		switch {
		case !d.isGain:
			return d.name() == old || recipient == old+"@corp.test"
		case d.name() == name:
			return slices.Contains(o.before[d.withName(old)], recipient)
		default:
			return slices.Contains(o.before[d.message], recipient)
		}
	}}
}

func (o *officeTrial) joinList() intention {
	person, list := o.oneOf(o.people...), o.oneOf(o.lists...)
	return intention{
		path:   "/person/lists",
		fields: "address=" + person + "@corp.test&list=" + list + "@corp.test",
		covers: func(d difference) bool {
			leadsToList := len(missingFrom(o.after[d.message], o.after.recipientsOf(list))) == 0
			return d.isGain && o.before.reaches(person, d.recipient) && leadsToList
		},
	}
}

func (o *officeTrial) leaveList() intention {
	list := o.oneOf(o.lists...)
	person := nameOf(o.oneOf(append(o.after.recipientsOf(list), o.people[0]+"@corp.test")...))
	return intention{
		path:        "/person/lists",
		fields:      "address=" + person + "@corp.test&list=" + list + "@corp.test&leave=virtual",
		covers:      func(d difference) bool { return !d.isGain && o.before.reaches(person, d.recipient) && !o.ends(d) },
		isFulfilled: func() bool { return !o.after.reaches(list, person+"@corp.test") },
	}
}

func (o *officeTrial) newAlias() intention {
	name, target := o.newName("desk"), o.oneOf(o.oneOf(o.people...), o.oneOf(o.lists...))
	return intention{
		path:   "/tables/virtual/entry",
		fields: "key=" + name + "@corp.test&value=" + target + "@corp.test",
		covers: func(d difference) bool {
			direct := message{client: d.client, address: target + "@corp.test"}
			return d.name() == name && slices.Contains(o.before[direct], d.recipient)
		},
	}
}

func (o *officeTrial) replacement() intention {
	person := o.oneOf(o.people...)
	heir := o.otherThan(person)
	return intention{
		path:   "/replace",
		fields: "old=" + person + "@corp.test&new=" + o.oneOf("", heir+"@corp.test"),
		covers: func(d difference) bool {
			if d.isGain {
				return o.after.reaches(heir, d.recipient) || o.getsOwnMailAgain(d.recipient)
			}
			return o.before.reaches(person, d.recipient) && !o.ends(d)
		},
	}
}

func (o *officeTrial) deleteList() intention {
	list := o.oneOf(o.lists...)
	return intention{
		path:   "/tables/virtual/delete",
		fields: "selected=" + base64.RawURLEncoding.EncodeToString([]byte(list+"@corp.test")),
		covers: func(d difference) bool {
			return !d.isGain && o.before.reaches(list, d.recipient) && (d.name() == list || !o.ends(d))
		},
		remember: func() { o.lists = without(o.lists, list) },
	}
}

// deleteRule covers nothing, because whoever tidies a table of rules does not mean to expose a list.
func (o *officeTrial) deleteRule() intention {
	list := o.oneOf(o.protected...)
	o.observeEverywhere(list)
	fields := "selected=" + base64.RawURLEncoding.EncodeToString([]byte(list+"@"))
	fields += "&selected=" + base64.RawURLEncoding.EncodeToString([]byte(list+o.oneOf("@corp.test", "@old.test", "@older.test")))
	return intention{path: "/tables/inhouse/delete", fields: fields, covers: func(difference) bool { return false }}
}

func (o *officeTrial) aliasDomain() intention {
	for _, list := range o.lists {
		o.addresses = append(o.addresses, list+"@spare.test")
	}
	return intention{
		path:   "/domains/alias?name=spare.test",
		fields: "target=corp.test",
		covers: func(d difference) bool {
			original := message{client: d.client, address: d.name() + "@corp.test"}
			return d.address == d.name()+"@spare.test" && slices.Contains(o.before[original], d.recipient)
		},
	}
}

// outsiderJoins covers only the lists to which strangers can write anyway.
func (o *officeTrial) outsiderJoins() intention {
	const outsider = "contractor@far.test"
	return intention{
		path:   "/person/lists",
		fields: "address=" + outsider + "&list=" + o.oneOf(o.lists...) + "@corp.test",
		covers: func(d difference) bool {
			return d.isGain && d.recipient == outsider && o.after.isOpen(d.name())
		},
	}
}

// protectList is not fulfilled while strangers still reach the list through another address.
func (o *officeTrial) protectList() intention {
	list := o.oneOf(o.lists...)
	o.observeEverywhere(list)
	return intention{
		path:   "/tables/inhouse/entry",
		fields: "key=" + list + "@&value=REJECT",
		covers: func(d difference) bool { return !d.isGain && d.client == strangerClient && d.name() == list },
		isFulfilled: func() bool {
			return !o.before.isOpen(list) || !o.after.isOpen(doorTo(list))
		},
	}
}

// largeImport adds 1,000 aliases. Its last rows take over a mailbox and lead to a list that may be protected, which it does not cover.
func (o *officeTrial) largeImport() intention {
	var text strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&text, "a%d@corp.test %s\n", i, frontDesk)
	}
	o.observe("a999")
	door := o.newName("vip")
	list := o.oneOf(o.lists...)
	lastRows := fmt.Sprintf("%s@corp.test %s@corp.test\n", door, list)
	lastRows += fmt.Sprintf("%s@corp.test elsewhere@far.test\n", o.oneOf(o.people...))
	return intention{
		path:     "/tables/virtual/import",
		fields:   "text=" + url.QueryEscape(text.String()+lastRows),
		lastPart: "text=" + url.QueryEscape(lastRows),
		covers: func(d difference) bool {
			isOpenAnyway := o.before.isOpen(list) || d.client == officeClient
			return d.name() == "a999" || d.name() == door && isOpenAnyway
		},
	}
}

// newName returns a name that no address has had, and observes it from now on.
func (o *officeTrial) newName(stem string) string {
	name := fmt.Sprint(stem, len(o.addresses))
	o.observeEverywhere(name)
	return name
}
