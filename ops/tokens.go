package ops

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
)

// A Token lets somebody on another host use the API. The table dict.TokenTable has its JSON under its name, so that all nodes
// know it, and snapshots have it.
type Token struct {
	Name    string    `json:"name"`
	Tables  []string  `json:"tables"`            // that it is for; none means all
	Domains []string  `json:"domains,omitempty"` // whose keys it is for; none means all keys
	Write   bool      `json:"write"`
	Admin   bool      `json:"admin,omitempty"` // it may list, make and revoke tokens that have no more rights
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires,omitzero"`
	Hash    []byte    `json:"hash,omitempty"` // see hashOf; only in the table

	fsm *fsm.FSM // has the types and settings of the tables; set by findToken
}

// A right is what a request needs.
type right int

const (
	operator right = iota // a user of this host who may use the socket; an endpoint that names no right is closed to tokens
	anyToken
	readTable  // of the table in the path
	writeTable // of that table
	admin      // see Token.Admin
)

// check returns an error unless t has a right. An operator has no token, and all rights.
func (t *Token) check(needs right, table string) error {
	switch {
	case t == nil || needs == anyToken:
		return nil
	case needs == operator:
		return Errorf(Denied, "no token allows this").Advise("run the command on a relay")
	case needs == admin && t.Admin:
		return nil
	case needs == admin:
		return Errorf(Denied, "the token %s was made without --admin", t.Name).Advise("run the command on a relay")
	case !t.sees(table):
		return Errorf(Denied, "the token %s is not for table %s", t.Name, table)
	case needs == writeTable && !t.Write:
		return Errorf(Denied, "the token %s may only read", t.Name)
	}
	return nil
}

// hasDomains reports whether t is only for the keys of some domains.
func (t *Token) hasDomains() bool { return t != nil && len(t.Domains) > 0 }

// sees reports whether t may read a table, or a part of it. The rules of a pattern table belong to no domain.
func (t *Token) sees(table string) bool {
	if t == nil {
		return true
	}
	if t.hasDomains() {
		if now, ok := t.fsm.State().Table(table); ok && dict.IsPattern(now.Type) {
			return false
		}
	}
	return table != dict.TokenTable && (len(t.Tables) == 0 || slices.Contains(t.Tables, table))
}

// seesKey reports whether t may read a key of a table. The key need not be folded.
func (t *Token) seesKey(table string, key []byte) bool {
	if sees := t.sees(table); !sees || !t.hasDomains() {
		return sees
	}
	now, ok := t.fsm.State().Table(table)
	noUTF8 := ok && now.Settings.NoUTF8
	domain := dict.AppendFoldAs(nil, key[bytes.LastIndexByte(key, '@')+1:], noUTF8)
	return slices.ContainsFunc(t.Domains, func(d string) bool { return bytes.Equal(domain, dict.AppendFoldAs(nil, []byte(d), noUTF8)) })
}

// checkKey returns an error unless t may read a key of a table. The error is logged, so it does not name the key.
func (t *Token) checkKey(table string, key []byte) error {
	if err := t.check(readTable, table); err != nil || t.seesKey(table, key) {
		return err
	}
	return Errorf(Denied, "the token %s is only for keys of %s", t.Name, strings.Join(t.Domains, ", "))
}

// hashOf returns the SHA-256 of the text of t. A token for domains has one byte more. A relay that is too old to know domains
// therefore refuses the token, and does not give it all keys.
func (t *Token) hashOf(text string) []byte {
	hash := sha256.Sum256([]byte(text))
	if t.hasDomains() {
		return append(hash[:], 'd')
	}
	return hash[:]
}

const makeToken = "make one on a relay with: postraft token create NAME"

// findToken returns the token in a request from another host. Its text is NAME.SECRET. A wrong one is answered late,
// so that nobody can try many.
func (s *Server) findToken(r *http.Request) (*Token, error) {
	text := tokenOf(r)
	if text == "" {
		return nil, Errorf(NoToken, "this needs a token").Advise(makeToken)
	}
	name := text[:max(0, strings.LastIndexByte(text, '.'))]
	value, found, err := s.Node.Table(dict.TokenTable, fsm.WayUnknown).Lookup([]byte(name))
	if err != nil && Classify(err).Kind != NoTable {
		return nil, err
	}
	t := &Token{fsm: s.Node.FSM()}
	if !found || json.Unmarshal(value, t) != nil || subtle.ConstantTimeCompare(t.Hash, t.hashOf(text)) == 0 ||
		!t.Expires.IsZero() && time.Now().After(t.Expires) {
		time.Sleep(wrongTokenDelay)
		return nil, Errorf(NoToken, "the token is wrong, expired or revoked").Advise(makeToken)
	}
	return t, nil
}

// tokenOf returns the text of the token in a request: behind "Bearer", or in the cookie of the console.
func tokenOf(r *http.Request) string {
	if text, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer "); ok {
		return text
	}
	cookie, err := r.Cookie(tokenCookie)
	if err != nil {
		return ""
	}
	return cookie.Value
}

// createToken stores a token and returns its text, which is not stored.
func (s *Server) createToken(c *call) (any, error) {
	var t Token
	if err := c.decode(&t); err != nil {
		return nil, err
	}
	for _, name := range append([]string{t.Name}, t.Tables...) {
		if err := dict.CheckTableName(name); err != nil {
			return nil, err
		}
	}
	if err := c.node.ChangeTable(c.Context(), &fsm.Create{Table: dict.TokenTable, Type: dict.TypeHash}); err != nil {
		return nil, err
	}
	table := c.node.Table(dict.TokenTable, fsm.WayCommand)
	text := t.Name + "." + rand.Text()
	t.Created, t.Hash = time.Now().UTC().Truncate(time.Second), t.hashOf(text)
	value, _ := json.Marshal(t) // cannot fail
	err := table.ChangeIf(c.Context(), []byte(t.Name), value, func(now []byte) bool { return now == nil })
	if errors.Is(err, tables.ErrChanged) {
		err = Errorf(Exists, "there is a token %s already", t.Name).Advise("revoke it first: postraft token revoke %s", t.Name)
	}
	return text, err
}

// listTokens returns all tokens without their hashes.
func (s *Server) listTokens(c *call) (any, error) {
	list := []Token{}
	entries, err := c.node.Entries(dict.TokenTable, nil)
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
		t.Hash = nil
		list = append(list, t)
	}
	return list, nil
}

func (s *Server) revokeToken(c *call) (any, error) {
	name := c.PathValue("name")
	found, err := c.node.Table(dict.TokenTable, fsm.WayCommand).Delete(c.Context(), []byte(name))
	if err == nil && !found {
		err = Errorf(NotFound, "there is no token %s", name).Advise("see: postraft token list")
	}
	return nil, err
}
