# An image with phub's Debian package and no compiler. In a clone of phub:
#
#   docker build -f rockspec/Dockerfile -t phub .
FROM debian:12-slim AS build
RUN apt-get update && apt-get install -y --no-install-recommends make
COPY . /usr/src/phub
RUN make -C /usr/src/phub deb

FROM debian:12-slim
COPY --from=build /usr/src/phub/build/phub_*.deb /tmp/
RUN apt-get update \
  && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends /tmp/phub_*.deb \
  && rm -rf /tmp/phub_*.deb /var/lib/apt/lists/* \
  && useradd --uid 1000 --user-group --create-home app \
  && install -d -o app -g app /srv/app /var/lib/app
# A number, so that Kubernetes can check runAsNonRoot.
USER 1000:1000
WORKDIR /srv/app
CMD ["phub", "--help"]
