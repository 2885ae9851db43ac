# The settings of `make doc`. build.py adds the folders, the menu and the names of anchors.
site_name: phub
site_description: The manual of phub
use_directory_urls: false # the pages can be opened as files
theme:
  name: readthedocs
  custom_dir: theme
  highlightjs: false # it would load scripts from the internet
  navigation_depth: 3
plugins:
  - search:
      separator: '[\s\-,:()\[\]/]+' # not at dots, so that "actor.after" is one word
markdown_extensions:
  - toc: { permalink: "#" }
  - codehilite: { guess_lang: false, noclasses: true }
