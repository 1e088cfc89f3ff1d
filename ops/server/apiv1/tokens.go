package apiv1

import (
	"encoding/json"

	"postraft/ops/api"
	"postraft/ops/server/gate"
)

// CreateTokenBody is an api.Token as a client sends it. Its two time fields shadow those of the token.
type CreateTokenBody struct {
	api.Token

	// Created is accepted and ignored, so that an element of the token list can be sent back.
	Created json.RawMessage `json:"created"`

	// Expires is parsed separately, because the errors of time.Time do not name the field.
	Expires *string `json:"expires"`
}

func createToken(r *gate.Request) (string, error) {
	body, err := gate.DecodeJSON[CreateTokenBody](r)
	if err != nil {
		return "", err
	}
	token := body.Token
	if body.Expires != nil {
		if err := token.Expires.UnmarshalText([]byte(*body.Expires)); err != nil {
			return "", api.Errorf(api.Usage, "the field expires must be a time such as 2030-12-31T23:00:00Z")
		}
	}
	return r.Session.CreateToken(r.Context(), token)
}

func listTokens(r *gate.Request) ([]api.Token, error) {
	return r.Session.Tokens()
}

func editToken(r *gate.Request) (api.Token, error) {
	change, err := gate.DecodeJSON[api.TokenChange](r)
	if err != nil {
		return api.Token{}, err
	}
	return r.Session.EditToken(r.Context(), r.PathValue("name"), change)
}

func revokeToken(r *gate.Request) error {
	return r.Session.RevokeToken(r.Context(), r.PathValue("name"))
}
