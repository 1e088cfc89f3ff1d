package wording

import (
	"cmp"

	"postraft/ops/api"
)

// An Explanation describes a problem. Only Details may name parameters or files of Postfix.
type Explanation struct {
	Title   string // what happens to mail
	Cause   string // may be empty
	Advice  string
	Details string // may be empty
}

// An audience says who can understand the message and follow the hint of a kind of problem.
type audience int

const (
	operator     audience = iota // neither suits a help desk
	deskWithHint                 // only the hint does
	desk
)

// A kindWording has the words for one kind of problem.
type kindWording struct {
	title    string
	audience audience
}

var kindWordings = map[api.ProblemKind]kindWording{
	api.UnknownRecipient:    {title: "A recipient does not exist", audience: desk},
	api.AliasLoop:           {title: "Mail goes round in circles", audience: desk},
	api.InvalidAddress:      {title: "An address is malformed or missing", audience: desk},
	api.MailLost:            {title: "Mail no longer arrives", audience: desk},
	api.MailDiverted:        {title: "Mail goes to somebody else", audience: desk},
	api.DomainNotHosted:     {title: "The relays do not accept mail for this domain", audience: desk},
	api.ShadowedRule:        {title: "An earlier rule always applies first", audience: desk},
	api.InvalidNextHop:      {title: "Mail cannot be passed to the next server", audience: deskWithHint},
	api.InvalidValue:        {title: "The value does not do what it seems to", audience: deskWithHint},
	api.InvalidAction:       {title: "Postfix does not understand the action", audience: deskWithHint},
	api.IneffectiveKey:      {title: "This entry never applies", audience: deskWithHint},
	api.UnknownTransport:    {title: "Mail waits, because its way of delivery does not exist", audience: deskWithHint},
	api.DomainClassConflict: {title: "A domain is listed as two kinds of domain", audience: operator},
	api.MissingTable:        {title: "Postfix needs a table that does not exist", audience: operator},
	api.UnapprovedTable:     {title: "Postfix is not allowed to read a table that it needs", audience: operator},
	api.UnusableTable:       {title: "Postfix cannot use a table in this way", audience: operator},
	api.InvalidConfig:       {title: "The configuration of a relay has a fault", audience: operator},
	api.OpenRelay:           {title: "Strangers can send mail to anybody through the relays", audience: operator},
	api.StaleDatabase:       {title: "Postfix still uses an old version of a file", audience: operator},
	api.IneffectiveSetting:  {title: "Postfix ignores a setting", audience: operator},
	api.MigrationDrift:      {title: "A relay is no longer set up as it was migrated", audience: operator},
	api.FailingSource:       {title: "A table is no longer updated from its source", audience: operator},
	api.Unchecked:           {title: "Not everything could be checked", audience: operator},
}

// Explain returns the words for a problem. A page lists its relays separately.
func Explain(problem api.Problem) Explanation {
	words, isKnown := kindWordings[problem.Kind]
	if !isKnown {
		words.title = "There is a problem"
	}

	message := cmp.Or(problem.ShortMessage, problem.Message) + "." // It may start with an address, whose case must stay.
	if problem.BlamedKey != "" {
		message = capitalize(message)
	}
	switch {
	case problem.Kind == api.DomainNotHosted && problem.Suggestion == "":
		return Explanation{Title: words.title, Cause: message, Advice: "Correct the domain, or ask an operator to add it."}
	case words.audience == desk:
		return Explanation{Title: words.title, Cause: message, Advice: Sentence(problem.Hint)}
	case words.audience == deskWithHint:
		return Explanation{Title: words.title, Advice: Sentence(problem.Hint), Details: message}
	case problem.Kind == api.Unchecked:
		return Explanation{Title: words.title, Advice: "That need not mean that anything is wrong.", Details: message}
	default:
		return Explanation{Title: words.title, Advice: api.AskAdministrator, Details: message}
	}
}
