package webconfig

import (
	"fmt"

	"github.com/prometheus/exporter-toolkit/web"
	"golang.org/x/crypto/bcrypt"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// CheckSyntax finds errors in the text of a file that exporter-toolkit also finds, but adds the line or the user.
func CheckSyntax(data []byte) error {
	text, err := yamlfile.Parse(data)
	if err != nil {
		return err
	}
	doc, err := text.Single()
	if err != nil || doc == nil {
		return err
	}
	c := &web.Config{}
	if err := text.Decode(doc, c); err != nil {
		return err
	}
	for user, hash := range c.Users {
		if _, err := bcrypt.Cost([]byte(hash)); err != nil {
			return &yamlfile.Error{
				Line: yamlfile.Find(doc, "basic_auth_users", user).Line,
				Text: fmt.Sprintf("the password of user %q is not a bcrypt hash (`htpasswd -nB %s` makes one)", user, user),
			}
		}
	}
	return nil
}
