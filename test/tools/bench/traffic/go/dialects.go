//go:build http

package main

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

// A dialect builds one system's requests. Each name is acquired only once, so it also identifies the claim.
type dialect interface {
	open(session int64) request
	renew(session int64) request
	hasEnded(renewal response) bool
	acquire(session int64, name string) request
	release(session int64, name string) request
}

var dialects = map[string]dialect{"Holdfast": holdfastAPI{}, "etcd": etcdGateway{}}

type holdfastAPI struct{}

func sessionID(session int64) string { return fmt.Sprintf("%016x", session) }

func claimID(name string) string { return strings.ReplaceAll(name, "/", "-") }

func (holdfastAPI) open(session int64) request {
	return request{"POST", "/v1/sessions", object{"sessionId": sessionID(session), "ttlMs": 15_000}}
}

func (holdfastAPI) renew(session int64) request {
	return request{"POST", "/v1/sessions/" + sessionID(session) + ":keepalive", object{}}
}

func (holdfastAPI) hasEnded(renewal response) bool { return renewal.status != http.StatusOK }

func (holdfastAPI) acquire(session int64, name string) request {
	return request{"POST", "/v1/locks/" + name + ":acquire", object{"sessionId": sessionID(session), "claimId": claimID(name)}}
}

func (holdfastAPI) release(session int64, name string) request {
	return request{"DELETE", "/v1/claims/" + claimID(name), object{"sessionId": sessionID(session)}}
}

// The gateway takes 64-bit integers as strings, and bytes in Base64.
type etcdGateway struct{}

func leaseID(session int64) string { return strconv.FormatInt(session, 10) }

func (etcdGateway) open(session int64) request {
	return request{"POST", "/v3/lease/grant", object{"ID": leaseID(session), "TTL": 15}}
}

func (etcdGateway) renew(session int64) request {
	return request{"POST", "/v3/lease/keepalive", object{"ID": leaseID(session)}}
}

func (etcdGateway) hasEnded(renewal response) bool {
	result, ok := renewal.body["result"].(object)
	return ok && result["TTL"] == nil
}

func (etcdGateway) acquire(session int64, name string) request {
	return request{"POST", "/v3/lock/lock", object{"name": []byte(name), "lease": leaseID(session)}}
}

func (etcdGateway) release(session int64, name string) request {
	return request{"POST", "/v3/lock/unlock", object{"key": fmt.Appendf(nil, "%s/%x", name, session)}}
}
