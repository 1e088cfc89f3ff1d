package ops

import (
	"net/http"
	"net/url"
	"strings"
	"time"

	"postraft/dict"
)

// peoplePage lists the tokens, with the form for a new one. A new form starts with the limits of the caller's own token.
func (s *Server) peoplePage(c *call, revoked string) (page, error) {
	if c.Method != http.MethodPost || revoked != "" {
		c.Form = url.Values{"table": c.token.Tables, "domains": {strings.Join(c.token.Domains, " ")}}
	}
	chosen := map[string]bool{}
	for name := range c.node.FSM().State().Each() {
		if c.token.sees(name) {
			chosen[name] = false
		}
	}
	for _, name := range c.Form["table"] {
		chosen[name] = true
	}
	list, err := s.tokens(c)
	return page{"people", "People and tokens", map[string]any{"Tokens": list, "Tables": chosen, "Revoked": revoked,
		"Now": time.Now()}}, err
}

func (s *Server) showPeople(c *call) (any, error) { return s.peoplePage(c, "") }

func (s *Server) addPerson(c *call) (any, error) {
	t := Token{Name: c.field("name"), Tables: c.Form["table"], Domains: dict.Words(c.field("domains")),
		Write: c.field("write") != "", Admin: c.field("admin") != ""}
	again, _ := s.peoplePage(c, "") // the form matters here, even without the list
	if dict.CheckTableName(t.Name) != nil {
		return again, formError("Write the name with the letters a to z, digits, dots and hyphens, such as anna.berg.")
	}
	if days := c.number("days"); days > 0 && days <= 3650 {
		t.Expires = time.Now().UTC().Truncate(time.Second).AddDate(0, 0, int(days))
	} else if c.field("days") != "" {
		return again, formError("Write a number of days from 1 to 3650, or nothing.")
	}
	var text string
	err := s.withMajority(c, func() (err error) {
		text, err = s.addToken(c, t)
		return err
	})
	if hasKind(err, Exists) {
		err = Classify(err).Advise("choose another name, or revoke that token first")
	}
	if err != nil {
		return again, err
	}
	return page{"token", "The token for " + t.Name, text}, nil
}

// revokePerson asks first, because this cannot be undone.
func (s *Server) revokePerson(c *call) (any, error) {
	name := c.field("name")
	if err := dict.CheckTableName(name); err != nil {
		return nil, Errorf(NotFound, "there is no such token")
	}
	question := page{"revoke", "Revoke the token of " + name + "?", name}
	if c.Method != http.MethodPost {
		return question, nil
	}
	if err := s.withMajority(c, func() error { return s.removeToken(c, name) }); err != nil {
		return question, err
	}
	if name == c.token.Name {
		return redirect("/login"), nil
	}
	return s.peoplePage(c, name)
}
