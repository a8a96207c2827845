"""A Django site with a login, an upload form and a WebSocket, for gunicorn. Users and sessions are in SQLite."""

import hashlib
import os
from contextlib import suppress

from django.conf import settings
from django.contrib import auth, messages
from django.contrib.auth.decorators import login_required
from django.core.management import call_command
from django.core.wsgi import get_wsgi_application
from django.http import HttpRequest, HttpResponse
from django.shortcuts import redirect, render
from django.urls import path
from simple_websocket import ConnectionClosed, Server

LOGIN = """<!doctype html>
<form method="post">{% csrf_token %}{{ form }}<button>Sign in</button></form>"""

HOME = """<!doctype html>
<h1>{{ user }} on {{ release }}</h1>
{% for message in messages %}<p role="status">{{ message }}</p>{% endfor %}
<form method="post" action="/upload" enctype="multipart/form-data">
  {% csrf_token %}<label>File <input type="file" name="file"></label><button>Upload</button>
</form>"""

TEMPLATES = {"registration/login.html": LOGIN, "home.html": HOME}

settings.configure(
    ROOT_URLCONF=__name__,
    SECRET_KEY="only for tests",
    ALLOWED_HOSTS=["portal.test"],
    # The CSRF check compares the browser's Origin with the host and the scheme that the proxy reports.
    SECURE_PROXY_SSL_HEADER=("HTTP_X_FORWARDED_PROTO", "https"),
    SESSION_COOKIE_SECURE=True,
    CSRF_COOKIE_SECURE=True,
    LOGIN_URL="/login",
    # The default hasher is slow on purpose.
    PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "/data/db", "OPTIONS": {"timeout": 60}}},
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes", "django.contrib.sessions"],
    MIDDLEWARE=[
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.middleware.csrf.CsrfViewMiddleware",
        "django.contrib.auth.middleware.AuthenticationMiddleware",
        "django.contrib.messages.middleware.MessageMiddleware",
    ],
    TEMPLATES=[
        {
            "BACKEND": "django.template.backends.django.DjangoTemplates",
            "OPTIONS": {
                "loaders": [("django.template.loaders.locmem.Loader", TEMPLATES)],
                "context_processors": [
                    "django.contrib.auth.context_processors.auth",
                    "django.contrib.messages.context_processors.messages",
                ],
            },
        }
    ],
    LOGGING={
        "version": 1,
        "disable_existing_loggers": False,
        "handlers": {"stderr": {"class": "logging.StreamHandler"}},
        "root": {"handlers": ["stderr"]},
    },
    TIME_ZONE="UTC",
    USE_I18N=False,
)
application = get_wsgi_application()

# Imports models, which need the settings.
from django.contrib.auth.views import LoginView


def home(request: HttpRequest) -> HttpResponse:
    return render(request, "home.html", {"release": os.environ["RELEASE"]})


def upload(request: HttpRequest) -> HttpResponse:
    """Reports size and SHA-256 of the file in a message, which travels in a cookie of its own."""
    content = request.FILES["file"].read()
    messages.info(request, f"{len(content)} bytes, {hashlib.sha256(content).hexdigest()}")
    return redirect("/")


def echo(request: HttpRequest) -> HttpResponse:
    """Answers each message of a WebSocket with the user's name and the message."""
    socket = Server.accept(request.environ)
    with suppress(ConnectionClosed):
        while True:
            socket.send(f"{request.user}: {socket.receive()}")
    return HttpResponse()


urlpatterns = [
    path("", login_required(home)),
    path("login", LoginView.as_view()),
    path("upload", login_required(upload)),
    path("echo", login_required(echo)),
]

call_command("migrate", verbosity=0)
users = auth.get_user_model().objects
if not users.exists():
    users.create_user("ann", password="swordfish")
