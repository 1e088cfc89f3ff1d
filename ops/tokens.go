package ops

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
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
	By      string    `json:"by,omitempty"` // name of the token that made it; empty for an operator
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
	case needs == writeTable && t.hasDomains() && t.settingsOf(table).MaxEntries > 0:
		return Errorf(Denied, "table %s has max-entries, so the token %s could push out keys of other domains", table, t.Name)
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
	return t.sees(table) && (!t.hasDomains() || tables.InDomains(t.Domains, key, t.settingsOf(table).NoUTF8))
}

func (t *Token) settingsOf(table string) dict.Settings {
	if now, ok := t.fsm.State().Table(table); ok {
		return now.Settings
	}
	return dict.Settings{}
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
	if !found || json.Unmarshal(value, t) != nil || subtle.ConstantTimeCompare(t.Hash, t.hashOf(text)) == 0 {
		time.Sleep(wrongTokenDelay)
		return nil, Errorf(NoToken, "the token is wrong or revoked").Advise(makeToken)
	}
	if !t.Expires.IsZero() && time.Now().After(t.Expires) {
		return nil, Errorf(NoToken, "the token %s has expired at %s", t.Name, t.Expires.UTC().Format(time.RFC3339)).Advise(makeToken)
	}
	return t, nil
}

// tokenOf returns the text of the token in a request: behind "Bearer", or in the cookie of the console.
func tokenOf(r *http.Request) string {
	if scheme, text, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(text)
	}
	cookie, err := r.Cookie(tokenCookie)
	if err != nil {
		return ""
	}
	return cookie.Value
}
