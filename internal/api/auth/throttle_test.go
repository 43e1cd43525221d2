package auth_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/internal/api/auth"
)

const proxy = "10.0.0.1:1"

// TestOutdatedPasswordsLockNobodyOut has eight workers retry two former passwords twice a second, from the address of
// the clients that have the right one.
func TestOutdatedPasswordsLockNobodyOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		a := auth.New(slog.New(slog.NewTextHandler(&log, nil)))
		users := a.Users(mapWith(t, 2, "app", "on|>"+long))
		var clients sync.WaitGroup
		retry := func(password string, want error) {
			for range 800 { // longer than guesses are counted
				_, byName := a.SignIn(t.Context(), users, proxy, "app", []byte(password))
				_, byBearer := a.SignInByBearer(t.Context(), users, proxy, []byte(password))
				if !errors.Is(byName, want) || !errors.Is(byBearer, want) {
					t.Errorf("%s: got %v and %v, want %v", password, byName, byBearer, want)
					return
				}
				time.Sleep(time.Second / 2)
			}
		}
		for worker := range 8 {
			clients.Go(func() { retry(fmt.Sprint(long, worker%2), auth.ErrWrong) })
		}
		clients.Go(func() { retry(long, nil) })
		clients.Wait()
		if got := strings.Count(log.String(), "\n"); got != 2 {
			t.Errorf("got %d warnings, want one for the name and one for the bearer token: %s", got, &log)
		}

		restored := a.Users(mapWith(t, 3, "app", "on|>"+long+"0"))
		_, err := a.SignIn(t.Context(), restored, proxy, "app", []byte(long+"0"))
		if err != nil {
			t.Errorf("a former password that is valid again: got %v", err)
		}
	})
}

// TestGuessingStaysSlow guesses without waiting for the answers, as an HTTP client that disconnects does, and repeats
// a known wrong password in between.
func TestGuessingStaysSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := auth.New(slog.New(slog.DiscardHandler))
		users := a.Users(mapWith(t, 2, "app", "on|>right"))
		disconnected, cancel := context.WithCancel(t.Context())
		cancel()
		const seconds, perSecond = 60, 100
		checked := 0
		for i := range seconds * perSecond {
			_, repeated := a.SignIn(disconnected, users, proxy, "app", []byte("old"))
			_, guessed := a.SignIn(disconnected, users, proxy, "app", fmt.Append(nil, i))
			if errors.Is(guessed, auth.ErrBusy) != errors.Is(repeated, auth.ErrBusy) {
				t.Fatalf("the errors reveal which password was sent before: %v, %v", repeated, guessed)
			}
			if errors.Is(guessed, auth.ErrWrong) {
				checked++
			}
			time.Sleep(time.Second / perSecond)
		}
		if checked < seconds || checked > 2*seconds+10 {
			t.Errorf("%d guesses were checked in %d s, want about two a second", checked, seconds)
		}
	})
}
