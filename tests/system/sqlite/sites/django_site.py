"""A Django site that knows nothing of dgraft. Each request adds a user, and answers with their number."""

import os

from django.conf import settings
from django.core.management import execute_from_command_line
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path

settings.configure(
    SECRET_KEY="test", ALLOWED_HOSTS=["*"], ROOT_URLCONF=__name__,
    INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth", "django.contrib.sessions"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": os.environ["DATABASE"],
                           "OPTIONS": {"timeout": 30}}})
application = get_wsgi_application()


def users():
    from django.contrib.auth.models import User
    return User.objects


def add_user(request, name):
    users().create(username=name)
    return HttpResponse(users().count())


urlpatterns = [path("<name>", add_user)]
if __name__ == "__main__":
    execute_from_command_line()
else:
    users().count()  # with --preload, workers inherit this connection
