package main

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"

	"github.com/katakv/katakv/client"
)

const (
	tenantPrefix   = "{tenants}:"
	openingBalance = "100"
	pageSize       = 100
)

// The tags of tenants have a prefix, so that none of them is {tenants}.
func profileKey(tenant, user string) string { return "{t:" + tenant + "}:profile:" + user }
func balanceKey(tenant, user string) string { return "{t:" + tenant + "}:balance:" + user }
func receiptKey(tenant, id string) string   { return "{t:" + tenant + "}:transfer:" + id }

type profile struct {
	Name string `json:"name"`
}

type account struct {
	profile
	Balance int64 `json:"balance"`
}

// putProfile stores a profile, and opens its account if it is new. Each step is safe to repeat, and the profile comes
// last, so a user who has a profile also has a balance.
func (s *service) putProfile(r *http.Request) (profile, error) {
	ctx, tenant, user := r.Context(), r.PathValue("tenant"), r.PathValue("user")
	p, err := readBody[profile](r)
	if err != nil {
		return profile{}, err
	}
	value, err := json.Marshal(p)
	if err != nil {
		return profile{}, err
	}
	_, err = s.store.SetIf(ctx, tenantPrefix+tenant, nil, client.IfAbsent())
	if err != nil {
		return profile{}, err
	}
	_, err = s.store.SetIf(ctx, balanceKey(tenant, user), []byte(openingBalance), client.IfAbsent())
	if err != nil {
		return profile{}, err
	}
	return p, s.store.Set(ctx, profileKey(tenant, user), value)
}

func (s *service) getAccount(r *http.Request) (account, error) {
	tenant, user := r.PathValue("tenant"), r.PathValue("user")
	values, err := s.store.MGet(r.Context(), profileKey(tenant, user), balanceKey(tenant, user))
	if err != nil {
		return account{}, err
	}
	storedProfile, storedBalance := values[0], values[1]
	if storedProfile == nil {
		return account{}, refuse(http.StatusNotFound, "%s has no profile", user)
	}
	var a account
	err = json.Unmarshal(storedProfile, &a.profile)
	if err != nil {
		return account{}, err
	}
	a.Balance, err = strconv.ParseInt(string(storedBalance), 10, 64)
	return a, err
}

func (s *service) listTenants(r *http.Request) ([]string, error) {
	return s.listNames(r, tenantPrefix)
}

func (s *service) listProfiles(r *http.Request) ([]string, error) {
	return s.listNames(r, profileKey(r.PathValue("tenant"), ""))
}

// listNames returns a page of the names under a prefix, in order. ?after=NAME continues a listing.
func (s *service) listNames(r *http.Request, prefix string) ([]string, error) {
	page := client.Prefix(prefix).After(prefix + r.URL.Query().Get("after")).Limit(pageSize).KeysOnly()
	names := []string{}
	for entry, err := range s.store.Range(r.Context(), page) {
		if err != nil {
			return nil, err
		}
		names = append(names, strings.TrimPrefix(entry.Key, prefix))
	}
	return names, nil
}
