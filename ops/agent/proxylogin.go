package agent

import (
	"context"
	"errors"
	"regexp"

	"postraft/ops/internal/server"
	"postraft/ops/internal/task"
)

var validHeaderName = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

func checkHeaderName(name string) error {
	if !validHeaderName.MatchString(name) {
		return errors.New("want the name of an HTTP header, such as X-Forwarded-Email")
	}
	return nil
}

// proxyLogin returns how a reverse proxy may log people in, or nil if the settings do not mention that.
func (s *Settings) proxyLogin() *server.ProxyLogin {
	if s.apiUserHeader == "" && s.apiProxySecretFile == "" {
		return nil
	}
	return &server.ProxyLogin{Header: s.apiUserHeader, SecretFile: s.apiProxySecretFile}
}

// loadProxyLogin reads the secret of the proxy.
func loadProxyLogin(login *server.ProxyLogin) error {
	if login.Header == "" || login.SecretFile == "" {
		return configError("api_user_header and api_proxy_secret_file only work together").Advise("set both, or neither")
	}
	return login.Load()
}

// keepProxySecretCurrent reads the secret of the proxy now and then. Tokens keep working if that fails.
func (a *agent) keepProxySecretCurrent(ctx context.Context) {
	if a.proxyLogin == nil {
		return
	}
	failure := task.Failure{Setting: "api_proxy_secret_file", Effect: "nobody can log in through the proxy"}
	a.retryLoop(ctx, failure, func(context.Context) error { return loadProxyLogin(a.proxyLogin) })
}
