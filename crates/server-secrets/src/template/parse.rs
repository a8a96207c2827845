//! Parses the syntax of Go's `text/template`, without named templates, `break` and `continue`.

use super::{DEPTH_MAX, functions, value::Value};

const SPACES: [char; 4] = [' ', '\t', '\r', '\n'];

pub(super) enum Node<'a> {
    Text(&'a str),
    Action(Action<'a>),
    Block(Block<'a>),
}

/// `if`, `with` or `range`, up to its `end`.
pub(super) struct Block<'a> {
    pub keyword: &'a str,
    pub head: Action<'a>,
    pub body: Vec<Node<'a>>,
    pub otherwise: Vec<Node<'a>>,
}

/// A pipeline, and the variables that get its value.
pub(super) struct Action<'a> {
    pub variables: Vec<&'a str>,
    /// True for `=`, false for `:=`.
    pub is_assignment: bool,
    pub pipeline: Expression<'a>,
}

pub(super) enum Expression<'a> {
    Literal(Value),
    Dot,
    Variable(&'a str),
    Fields(Box<Self>, Vec<&'a str>),
    /// A piped value is the last argument.
    Call(&'a str, Vec<Self>),
}

/// The text that is not parsed yet.
struct Parser<'a>(&'a str);

pub(super) fn parse(text: &str) -> Result<Vec<Node<'_>>, String> {
    let mut parser = Parser(text);
    let problem = match parser.nodes(DEPTH_MAX) {
        Ok((nodes, None)) => return Ok(nodes),
        Ok((_, Some(keyword))) => format!("`{keyword}` has no `if`, `with` or `range` before it"),
        Err(problem) => problem,
    };
    let line = text[..text.len() - parser.0.len()].split('\n').count();
    Err(format!("line {line}: {problem}"))
}

impl<'a> Parser<'a> {
    /// The nodes up to the end of the text, or up to the keyword `else` or `end`.
    fn nodes(&mut self, depth: usize) -> Result<(Vec<Node<'a>>, Option<&'static str>), String> {
        let mut nodes = Vec::new();
        while let Some((text, rest)) = self.0.split_once("{{") {
            let trimmed = rest.strip_prefix('-').filter(|rest| rest.starts_with(SPACES));
            nodes.push(Node::Text(
                trimmed.map_or(text, |_| text.trim_end_matches(SPACES)),
            ));
            self.0 = trimmed.unwrap_or(rest);
            if self.eat("/*") {
                self.0 = self.0.split_once("*/").ok_or("a comment is not closed")?.1;
                self.close()?;
            } else if let Some(keyword) = self.keyword(&["else", "end"]) {
                return Ok((nodes, Some(keyword)));
            } else if let Some(keyword) = self.keyword(&["if", "with", "range"]) {
                nodes.push(self.block(keyword, deeper(depth)?)?);
            } else {
                nodes.push(Node::Action(self.action(depth)?));
            }
        }
        nodes.push(Node::Text(std::mem::take(&mut self.0)));
        Ok((nodes, None))
    }

    fn block(&mut self, keyword: &'a str, depth: usize) -> Result<Node<'a>, String> {
        let head = self.action(depth)?;
        let (body, mut last) = self.nodes(depth)?;
        let mut block = Block {
            keyword,
            head,
            body,
            otherwise: Vec::new(),
        };
        if last == Some("else") {
            if let Some(chained) = self.keyword(&["if", "with"]) {
                block.otherwise.push(self.block(chained, deeper(depth)?)?);
                return Ok(Node::Block(block));
            }
            self.close()?;
            (block.otherwise, last) = self.nodes(depth)?;
        }
        if last != Some("end") {
            return Err(format!("`{keyword}` lacks its `end`"));
        }
        self.close().map(|()| Node::Block(block))
    }

    fn action(&mut self, depth: usize) -> Result<Action<'a>, String> {
        let start = self.0;
        let mut variables = Vec::new();
        while variables.len() < 2 && (variables.is_empty() || self.eat(",")) && self.eat("$") {
            variables.push(self.word());
        }
        let is_assignment = self.eat("=");
        if variables.is_empty() || !(is_assignment || self.eat(":=")) {
            variables.clear();
            self.0 = start;
        }
        let pipeline = self.pipeline(depth)?;
        self.close()?;
        Ok(Action {
            variables,
            is_assignment,
            pipeline,
        })
    }

    fn pipeline(&mut self, mut depth: usize) -> Result<Expression<'a>, String> {
        let mut value = self.command(depth)?;
        while self.eat("|") {
            depth = deeper(depth)?;
            let Expression::Call(name, mut arguments) = self.command(depth)? else {
                return Err("a function has to follow `|`".to_owned());
            };
            arguments.push(value);
            value = Expression::Call(name, arguments);
        }
        Ok(value)
    }

    fn command(&mut self, depth: usize) -> Result<Expression<'a>, String> {
        let mut first = self.operand(depth)?;
        if let Expression::Call(_, arguments) = &mut first {
            while !["|", ")", "}}", "-}}"]
                .iter()
                .any(|end| self.0.trim_start().starts_with(end))
            {
                arguments.push(self.operand(depth)?);
            }
        }
        Ok(first)
    }

    fn operand(&mut self, depth: usize) -> Result<Expression<'a>, String> {
        let base = if self.eat("(") {
            let inner = self.pipeline(deeper(depth)?)?;
            self.eat(")").then_some(inner).ok_or("`)` is missing")?
        } else if self.eat("$") {
            Expression::Variable(self.word())
        } else if self.0.starts_with('.') {
            Expression::Dot
        } else {
            return self.literal_or_function();
        };
        let mut fields = Vec::new();
        while let Some(rest) = self.0.strip_prefix('.') {
            self.0 = rest;
            fields.extend(Some(self.word()).filter(|name| !name.is_empty()));
        }
        if self.0.starts_with('-') {
            return Err("a name with `-` needs the form `index . \"a-b\"`".to_owned());
        }
        Ok(Expression::Fields(Box::new(base), fields))
    }

    fn literal_or_function(&mut self) -> Result<Expression<'a>, String> {
        if self.eat("`") {
            let (raw, rest) = self.0.split_once('`').ok_or("a text is not closed")?;
            self.0 = rest;
            return Ok(Expression::Literal(Value::text(raw.replace('\r', ""))));
        }
        if self.0.starts_with('"') {
            let mut texts = serde_json::Deserializer::from_str(self.0).into_iter::<String>();
            let text = texts
                .next()
                .and_then(Result::ok)
                .ok_or("a text is not closed, or has an escape that JSON lacks")?;
            self.0 = &self.0[texts.byte_offset()..];
            return Ok(Expression::Literal(Value::text(text)));
        }
        match self.word() {
            "" => Err("a value or `}}` is missing".to_owned()),
            name if functions::exists(name) => Ok(Expression::Call(name, Vec::new())),
            word => serde_json::from_str::<serde_json::Value>(word)
                .map(|constant| Expression::Literal(constant.into()))
                .map_err(|_| {
                    format!(
                        "`{word:.40}` is not implemented by skep; its functions are {}",
                        functions::NAMES
                    )
                }),
        }
    }

    fn close(&mut self) -> Result<(), String> {
        if self.eat("-}}") {
            self.0 = self.0.trim_start_matches(SPACES);
        } else if !self.eat("}}") {
            return Err("`}}` is missing".to_owned());
        }
        Ok(())
    }

    fn keyword(&mut self, keywords: &[&'static str]) -> Option<&'static str> {
        let mut ahead = Self(self.0.trim_start());
        let word = ahead.word();
        let keyword = keywords.iter().find(|keyword| **keyword == word)?;
        *self = ahead;
        Some(keyword)
    }

    fn word(&mut self) -> &'a str {
        let end = self.0.find(|c: char| !c.is_alphanumeric() && c != '_');
        let (word, rest) = self.0.split_at(end.unwrap_or(self.0.len()));
        self.0 = rest;
        word
    }

    /// Skips spaces, and the token if it is next.
    fn eat(&mut self, token: &str) -> bool {
        self.0 = self.0.trim_start();
        let rest = self.0.strip_prefix(token);
        self.0 = rest.unwrap_or(self.0);
        rest.is_some()
    }
}

fn deeper(depth: usize) -> Result<usize, String> {
    depth
        .checked_sub(1)
        .ok_or_else(|| format!("blocks, parentheses and pipes are nested more than {DEPTH_MAX} deep"))
}
