package placement_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/placement"
)

func TestChangeOfAllUsersIsDecoded(t *testing.T) {
	change := placement.Change{ChangeUsers: &placement.ChangeUsers{}}
	for i := range placement.MaxUsers {
		user := &placement.User{
			Name:      fmt.Sprint("application-", i),
			Passwords: []string{strings.Repeat("a", 64)},
			Rules:     [][]byte{[]byte(strings.Repeat("~pattern:* ", 50) + "+@all")},
		}
		change.ChangeUsers.Users = append(change.ChangeUsers.Users, placement.UserChange{Name: user.Name, User: user})
	}
	got, err := placement.DecodeChange(placement.EncodeChange(change))
	if err != nil {
		t.Fatal(err)
	}
	if n := len(got.ChangeUsers.Users); n != placement.MaxUsers {
		t.Errorf("got %d users, want %d", n, placement.MaxUsers)
	}
}
