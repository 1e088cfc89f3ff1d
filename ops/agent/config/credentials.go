package config

// This file interprets the settings for secrets and certificates, for the agent and for the checks before its start.

import (
	"postraft/cluster/store"
	"postraft/ops/keyring"
	"postraft/ops/server"
	"postraft/ops/server/apicert"
)

// NewKeyring returns the keyring of the agent, without a logger.
func (f *Fixed) NewKeyring() *keyring.Ring {
	return &keyring.Ring{
		File:      f.SecretFile,
		StateFile: store.Dir(f.Node.DataDir).Path(store.KeyringFile),
	}
}

// HasAPICertificate reports whether the operator provides the certificate of the HTTPS API.
func (f *Fixed) HasAPICertificate() bool {
	return f.APICertificate != apicert.Certificate{}
}

// ProxyLogin returns how a reverse proxy may log people in, or nil if the settings do not mention that.
func (f *Fixed) ProxyLogin() *server.ProxyLogin {
	if f.APIUserHeader == "" && f.APIProxySecretFile == "" {
		return nil
	}
	return &server.ProxyLogin{Header: f.APIUserHeader, SecretFile: f.APIProxySecretFile}
}

// LoadProxyLogin reads the secret of the proxy.
func LoadProxyLogin(login *server.ProxyLogin) error {
	if login.Header == "" || login.SecretFile == "" {
		return Errorf("api_user_header and api_proxy_secret_file only work together").Advise("set both, or neither")
	}
	return login.Load()
}
