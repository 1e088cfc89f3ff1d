package ops

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
)

// domainName wants a dot, and no digit at the beginning of the last label. Otherwise a token could have keys that are no domains,
// such as root or 192.0.2.
var domainName = regexp.MustCompile(`^([\pL\pM\pN_-]+\.)+\pL[\pL\pM\pN-]*$`)

// checkCovers returns an error unless t has each right of other.
func (t *Token) checkCovers(other Token) error {
	within := func(asked, own []string) bool {
		return len(own) == 0 || len(asked) > 0 && !slices.ContainsFunc(asked, func(x string) bool { return !slices.Contains(own, x) })
	}
	var limit string
	switch {
	case t == nil:
		return nil
	case other.Write && !t.Write:
		limit = "may only read"
	case !within(other.Tables, t.Tables):
		limit = "is only for the tables " + strings.Join(t.Tables, ", ")
	case !within(other.Domains, t.Domains):
		limit = "is only for the domains " + strings.Join(t.Domains, ", ")
	default:
		return nil
	}
	return Errorf(Denied, "the token %s %s", t.Name, limit).Advise("give the new token that limit too")
}

// checkNames returns an error unless the names of t, of its tables and of its domains are valid.
func (t *Token) checkNames() error {
	if dict.CheckTableName(t.Name) != nil {
		return Errorf(BadData, "token name %.200q: want 1 to 128 of A-Z a-z 0-9 . _ -", t.Name)
	}
	for _, name := range t.Tables {
		if err := dict.CheckTableName(name); err != nil {
			return err
		}
	}
	for _, domain := range t.Domains {
		if !domainName.MatchString(domain) {
			return Errorf(Usage, "%q is no domain", domain).Advise("write it as example.com, and name each subdomain by itself")
		}
	}
	return nil
}

// addToken stores a token and returns its text, which is not stored. A token without an end gets the end of the caller's token.
func (s *Server) addToken(c *call, t Token) (text string, err error) {
	for i, domain := range t.Domains { // each table folds the other letters in its own way
		t.Domains[i] = string(dict.AppendFoldAs(nil, []byte(domain), true))
	}
	if err := cmp.Or(c.token.check(admin, ""), t.checkNames(), c.token.checkCovers(t)); err != nil {
		return "", err
	}
	if own := c.token; own != nil && !own.Expires.IsZero() {
		if t.Expires.IsZero() {
			t.Expires = own.Expires
		} else if t.Expires.After(own.Expires) {
			return "", Errorf(Denied, "the token %s ends at %s", own.Name, own.Expires.UTC().Format(time.RFC3339)).
				Advise("let the new token end no later")
		}
	}
	text = t.Name + "." + rand.Text()
	t.Created, t.By, t.Hash = time.Now().UTC().Truncate(time.Second), c.node.Token, t.hashOf(text)
	value, err := json.Marshal(t)
	if err != nil {
		return "", errBadExpires
	}
	if err := c.node.ChangeTable(c.Context(), &fsm.Create{Table: dict.TokenTable, Type: dict.TypeHash}); err != nil {
		return "", err
	}
	err = c.changeToken(t.Name, value, func(now []byte) bool { return now == nil })
	if errors.Is(err, tables.ErrChanged) {
		err = Errorf(Exists, "there is a token %s already", t.Name).Advise("revoke it first: postraft token revoke %s", t.Name)
	}
	return text, err
}

// tokens returns the tokens that have no more rights than the caller, without their hashes.
func (s *Server) tokens(c *call) ([]Token, error) {
	if err := c.token.check(admin, ""); err != nil {
		return nil, err
	}
	list := []Token{}
	entries, err := s.Node.Entries(dict.TokenTable, nil)
	if errors.Is(err, dict.ErrNoTable) {
		return list, nil
	}
	if err != nil {
		return nil, err
	}
	for _, value := range entries {
		var t Token
		if err := json.Unmarshal(value, &t); err != nil {
			return nil, Errorf(BadData, "table %s: %v", dict.TokenTable, err)
		}
		if t.Hash = nil; c.token.checkCovers(t) == nil {
			list = append(list, t)
		}
	}
	return list, nil
}

// removeToken revokes one of the tokens that the caller may list. An operator can also remove a damaged token.
func (s *Server) removeToken(c *call, name string) error {
	if err := c.token.check(admin, ""); err != nil {
		return err
	}
	err := c.changeToken(name, nil, func(now []byte) bool {
		var t Token
		return now != nil && (c.token == nil || json.Unmarshal(now, &t) == nil && c.token.checkCovers(t) == nil)
	})
	if errors.Is(err, tables.ErrChanged) || errors.Is(err, dict.ErrNoTable) {
		return Errorf(NotFound, "there is no token %s", name).Advise("see: postraft token list")
	}
	return err
}

func (c *call) changeToken(name string, value []byte, accept func(now []byte) bool) error {
	return c.node.Table(dict.TokenTable, fsm.WayCommand).ChangeIf(c.Context(), []byte(name), value, accept)
}

var errBadExpires = Errorf(Usage, "the field expires wants a time such as 2030-12-31T23:00:00Z")

func (s *Server) createToken(c *call) (any, error) {
	var body struct {
		Token
		Created any     `json:"created"` // ignored
		Expires *string `json:"expires"` // the errors of time.Time name no field
	}
	if err := c.decode(&body); err != nil {
		return nil, err
	}
	if body.Expires != nil && body.Token.Expires.UnmarshalText([]byte(*body.Expires)) != nil {
		return nil, errBadExpires
	}
	return s.addToken(c, body.Token)
}

func (s *Server) listTokens(c *call) (any, error) { return s.tokens(c) }

func (s *Server) revokeToken(c *call) (any, error) { return nil, s.removeToken(c, c.PathValue("name")) }
