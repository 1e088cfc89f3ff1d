package ops

import (
	"cmp"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"
)

const (
	// tokenCookie has the token of a person who has logged in. Its name makes browsers send it only to this host, over HTTPS.
	tokenCookie = "__Host-postraft"

	loginTime = 12 * time.Hour
	smallForm = 64 << 10 // bytes
)

// ownPage matches the paths to which a login may lead.
var ownPage = regexp.MustCompile(`^(/|(/[\w.-]+)+)(\?.*)?$`)

func (s console) logIn(w http.ResponseWriter, r *http.Request) {
	c, form := &call{Request: r, w: w}, page{"login", "Log in", url.Values{}}
	if r.Method != http.MethodPost {
		s.send(c, form, nil)
		return
	}
	r.Body = http.MaxBytesReader(w, r.Body, 4096)
	if err := s.startSession(c, r.FormValue("token")); err != nil {
		s.send(c, form, err)
		return
	}
	s.send(c, redirect(cmp.Or(ownPage.FindString(c.query("next")), "/")), nil)
}

// startSession gives the request a token, and the browser its cookie, if the token is valid.
func (s console) startSession(c *call, token string) error {
	c.Header.Set("Authorization", "Bearer "+token)
	if _, err := s.findToken(c.Request); err != nil {
		s.Logger.Warn("login refused", "from", c.RemoteAddr)
		return err
	}
	setLogin(c.w, strings.TrimSpace(token), loginTime)
	return nil
}

func logOut(w http.ResponseWriter, r *http.Request) {
	setLogin(w, "", -time.Second)
	http.Redirect(w, r, "/login", http.StatusSeeOther)
}

func setLogin(w http.ResponseWriter, token string, lifetime time.Duration) {
	http.SetCookie(w, &http.Cookie{Name: tokenCookie, Value: token, Path: "/", MaxAge: int(lifetime.Seconds()),
		Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode})
}

// rescueForm answers a form that was refused before it was read. The reply has all its fields, so the agent stores nothing for
// strangers. If the session has ended, the reply asks for a token, and the form is taken when it comes back with one.
func (s console) rescueForm(e endpoint, c *call, refusal error) {
	if c.token == nil && (c.ContentLength < 0 || c.ContentLength > smallForm) {
		s.largeCh <- struct{}{}
		defer func() { <-s.largeCh }()
	}
	if c.readForm() != nil {
		c.PostForm = nil
		s.send(c, nil, refusal)
		return
	}
	token := c.PostForm.Get("token")
	var result any
	if c.token == nil && token != "" {
		if refusal = s.startSession(c, token); refusal == nil {
			result, refusal = s.serve(e, c)
		}
	} else if hasKind(refusal, NoToken) {
		refusal = Errorf(NoToken, "your session has ended, and nothing was saved yet")
	}
	if hasKind(refusal, NoToken) {
		result = page{"login", "Log in to go on", c.PostForm}
	}
	s.send(c, result, refusal)
}
