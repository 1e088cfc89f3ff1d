package console

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"postraft/ops/api"
	"postraft/ops/console/wording"
)

const (
	// SessionCookie holds the session credential of a person who has logged in. Its prefix makes browsers send it
	// only to this host, and only over HTTPS. They send it to every port of the host, so it must not be the token.
	SessionCookie = "__Host-postraft"

	// sessionLifetime is how long a session lasts, unless it is logged out, or its token expires or is revoked first.
	sessionLifetime = 12 * time.Hour

	// maxLoginFormBytes limits the plain login form.
	maxLoginFormBytes = 4096

	// smallFormBytes is the size up to which forms of anonymous clients are read concurrently.
	smallFormBytes = 64 << 10
)

const errStillLoggedIn = wording.FormError("You are still logged in: this relay is not ready. Log out again in a moment.")

// localPath matches the destinations to which a login may redirect. Nothing that a browser would take for another
// host matches, and no path that leads out of the console with "..".
var localPath = regexp.MustCompile(`^(/|(/\.?[\w-][\w.-]*)+)(\?[!-~]*)?$`)

type loginPage struct {
	// Fields are those of a form that was sent after its session had ended. They are sent again with the token.
	Fields url.Values
}

func (loginPage) template() string { return "login" }

func (p loginPage) title() string {
	if p.Fields != nil {
		return "Log in to continue"
	}
	return "Log in"
}

func (c *console) showLogin(w http.ResponseWriter, httpReq *http.Request) {
	c.render(c.newRequest(w, httpReq), loginPage{}, nil)
}

// logIn starts a session, and redirects to the page that was originally requested.
func (c *console) logIn(w http.ResponseWriter, httpReq *http.Request) {
	r := c.newRequest(w, httpReq)
	r.Body = http.MaxBytesReader(w, r.Body, maxLoginFormBytes)
	if err := c.startSession(r, r.FormValue("token")); err != nil {
		c.render(r, loginPage{}, err)
		return
	}

	next := r.Query("next")
	if !localPath.MatchString(next) {
		next = "/"
	}
	c.respond(r, redirectTo(next), nil)
}

// logOut ends the session on all relays. If that fails, the browser keeps its cookie, so that the person can try again.
func (c *console) logOut(w http.ResponseWriter, httpReq *http.Request) {
	r := c.newRequest(w, httpReq)
	if err := c.gate.LogOut(r.Context(), r.SessionCredential); err != nil {
		c.config.Logger.Info("cannot end a session of the console", "err", err)
		c.render(r, errorPage{}, errStillLoggedIn)
		return
	}
	setCookie(w, SessionCookie, "", -time.Second)
	redirect(w, httpReq, "/login")
}

// startSession exchanges a token for a session credential, which authenticates this request and the browser's later
// ones.
func (c *console) startSession(r *request, secret string) error {
	credential, err := c.gate.LogIn(r.Context(), strings.TrimSpace(secret), sessionLifetime)
	if err != nil {
		c.config.Logger.Warn("login refused", "from", r.RemoteAddr)
		return err
	}
	r.Secret = ""
	r.SessionCredential = credential
	setCookie(r.Writer, SessionCookie, credential, sessionLifetime)
	return nil
}

// setCookie sets a cookie that only the console's own pages send. A negative lifetime deletes it.
func setCookie(w http.ResponseWriter, name, value string, lifetime time.Duration) {
	http.SetCookie(w, &http.Cookie{
		Name:     name,
		Value:    value,
		Path:     "/",
		MaxAge:   int(lifetime.Seconds()),
		Secure:   true,
		HttpOnly: true,
		SameSite: http.SameSiteStrictMode,
	})
}

// rescueForm answers a form that the gate has refused, without losing what was typed. The reply carries all fields,
// so the agent stores nothing for anonymous clients.
//
// If the session has ended, the reply is a login form with those fields. When that comes back with a valid token, the
// original form is processed.
func (c *console) rescueForm(r *request, route protectedRoute, refusal error) {
	isAnonymous := r.Session.Caller().IsAnonymous()
	if isAnonymous && (r.ContentLength < 0 || r.ContentLength > smallFormBytes) {
		c.largeFormCh <- struct{}{}
		defer func() { <-c.largeFormCh }()
	}
	if err := r.parseForm(); err != nil {
		c.render(r, errorPage{}, refusal)
		return
	}
	if isAnonymous && repeatsOwnRevocation(r) {
		c.respond(r, redirectTo("/login"), nil)
		return
	}

	var resp response
	err := refusal
	secret := r.PostForm.Get("token")
	if isAnonymous && secret != "" {
		resp, err = c.logInAndRetry(r, route, secret)
	} else if api.HasKind(refusal, api.NoToken) {
		err = api.Errorf(api.NoToken, "your session has expired, and nothing was saved yet")
	}

	if api.HasKind(err, api.NoToken) {
		c.renderResubmission(r, err, func(fields url.Values) page { return loginPage{Fields: fields} })
		return
	}
	c.respond(r, resp, err)
}

// logInAndRetry starts a session with the token from a rescued form, and then processes that form.
func (c *console) logInAndRetry(r *request, route protectedRoute, secret string) (response, error) {
	if err := c.startSession(r, secret); err != nil {
		return response{}, err
	}
	return c.runHandler(r, route)
}
